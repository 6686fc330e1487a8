package command

import (
	"bytes"
	"fmt"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// A decoded result takes 64 bytes per element, and its reply is one more copy. So a large array
// is decoded, formatted and sent a page at a time.

// ChunkBytes is how many bytes of replies are buffered before they are sent.
const ChunkBytes = 64 << 10

// pageElements is a multiple of 6, because elements may come in pairs or triples.
const pageElements = 510

// Output sends large replies in chunks. Its functions return false once the client is gone.
type Output struct {
	Env   *Env
	W     *wire.Writer
	Flush func(w *wire.Writer) bool // sends and empties w
	Send  func(b []byte) bool       // sends b without copying it
}

// pager sends the count elements of an array that b starts with. Its results are those of Output.Write.
type pager func(o *Output, format formatter, count int, b []byte) (rest []byte, ok bool)

// formatter writes elements as one array, set or map.
type formatter func(w *wire.Writer, elements []statemachine.Result)

// Write sends the reply of c for the first encoded result in b, and returns the bytes after that result.
// The end of the reply may remain in o.W. If ok is false, the connection must be closed.
func (o *Output) Write(c *Spec, aux uint64, b []byte) (rest []byte, ok bool) {
	format := func(w *wire.Writer, elements []statemachine.Result) {
		c.WriteReply(o.Env, w, &statemachine.Result{Kind: statemachine.ResultArray, Array: elements}, aux)
	}
	switch count, elements, _ := statemachine.CutArray(b); {
	case count > 0 && c.Reply == nil && !o.Env.counts(c):
		return pagePlain(o, nil, count, elements)
	case count > 0 && c.Reply == nil:
		return o.pages(format, 1, count, elements)
	case count > 0 && c.uniform:
		return o.pages(format, 2, count, elements)
	case count > 1 && c.paged != nil:
		return c.paged(o, format, count, elements)
	}
	res, rest, err := statemachine.CutResult(b)
	if err != nil {
		return nil, false
	}
	c.WriteReply(o.Env, o.W, &res, aux)
	return rest, o.flushIfFull()
}

func (o *Output) flushIfFull() bool { return o.W.Len() < ChunkBytes || o.Flush(o.W) }

// pages formats each page as a reply of its own, and replaces their headers with one for all.
// A page has a multiple of group elements.
func (o *Output) pages(format formatter, group, count int, b []byte) (rest []byte, ok bool) {
	w := o.W
	page, out := make([]statemachine.Result, 0, min(count, pageElements)), wire.Writer{Proto: w.Proto}
	for done := 0; done < count; done += len(page) {
		page = page[:0]
		for start := len(b); len(page) < min(count-done, pageElements) && (start-len(b) < ChunkBytes || len(page)%group != 0); {
			element, after, err := statemachine.CutResult(b)
			if err != nil {
				return nil, false
			}
			page, b = append(page, element), after
		}
		format(&out, page)
		header, body, _ := bytes.Cut(out.Bytes(), []byte("\r\n"))
		switch {
		case len(page) == count:
			body = out.Bytes()
		case done == 0:
			n, _ := wire.ParseInt(header[1:])
			w.Raw(fmt.Appendf(nil, "%c%d\r\n", header[0], n*int64(count)/int64(len(page))))
		}
		if w.Len()+len(body) < ChunkBytes {
			w.Raw(body)
		} else if !o.Flush(w) || !o.Send(body) {
			return nil, false
		}
		out.Reset(len(b))
	}
	return b, true
}

// encoded sends count results as WriteResult would, without decoding their arrays. null writes a nil.
func (o *Output) encoded(count int, b []byte, null func(*wire.Writer)) (rest []byte, ok bool) {
	w := o.W
	for ; count > 0; count-- {
		if n, elements, isArray := statemachine.CutArray(b); isArray {
			w.Array(n)
			count, b = count+n, elements
			continue
		}
		res, after, err := statemachine.CutResult(b)
		b = after
		switch {
		case err != nil:
			return nil, false
		case res.Kind == statemachine.ResultNil:
			null(w)
		case res.Kind == statemachine.ResultBytes && len(res.Bytes) > ChunkBytes:
			w.BulkHead(len(res.Bytes))
			if !o.Flush(w) || !o.Send(res.Bytes) {
				return nil, false
			}
			w.BulkEnd()
		default:
			writeResult(w, &res)
		}
		if !o.flushIfFull() {
			return nil, false
		}
	}
	return b, true
}

// pagePlain is the pager of an array that is sent as it is.
func pagePlain(o *Output, _ formatter, count int, b []byte) (rest []byte, ok bool) {
	o.W.Array(count)
	return o.encoded(count, b, (*wire.Writer).Null)
}

// pageInfoMap is the pager for replyInfoMap.
func pageInfoMap(o *Output, _ formatter, count int, b []byte) (rest []byte, ok bool) {
	o.W.Map(count / 2)
	for ok = true; ok && count > 1; count -= 2 {
		name, value, err := statemachine.CutResult(b)
		if err != nil {
			return nil, false
		}
		o.W.Bulk(name.Bytes)
		n, maps, isArray := statemachine.CutArray(value)
		if !isArray || !Is(name.Bytes, "groups") && !Is(name.Bytes, "consumers") {
			b, ok = o.encoded(1, value, (*wire.Writer).Null)
			continue
		}
		o.W.Array(n)
		for b = maps; ok && n > 0; n-- {
			fields, elements, _ := statemachine.CutArray(b)
			b, ok = pageInfoMap(o, nil, fields, elements)
		}
	}
	return b, ok
}

// pageAfterFirst is the pager of a result whose first element describes the others and is not sent.
func pageAfterFirst(o *Output, format formatter, count int, b []byte) (rest []byte, ok bool) {
	first, b, err := statemachine.CutResult(b)
	if err != nil {
		return nil, false
	}
	whole := []statemachine.Result{first}
	return o.pages(func(w *wire.Writer, page []statemachine.Result) {
		whole = append(whole[:1], page...)
		format(w, whole)
	}, 6, count-1, b)
}

// pageZMPop is the pager for replyZMPop.
func pageZMPop(o *Output, _ formatter, count int, b []byte) (rest []byte, ok bool) {
	key, b, err := statemachine.CutResult(b)
	if err != nil {
		return nil, false
	}
	o.W.Array(2)
	o.W.Bulk(key.Bytes)
	return o.pages(func(w *wire.Writer, page []statemachine.Result) { writePairs(w, page, true) }, 2, count-1, b)
}

// pageStreams is the pager for replyStreams.
func pageStreams(o *Output, _ formatter, count int, b []byte) (rest []byte, ok bool) {
	beginStreams(o.W, count/2)
	for range count / 2 {
		key, after, err := statemachine.CutResult(b)
		n, entries, isArray := statemachine.CutArray(after)
		if err != nil || !isArray {
			return nil, false
		}
		beginStream(o.W, key.Bytes)
		o.W.Array(n)
		if b, ok = o.encoded(n, entries, (*wire.Writer).NullArray); !ok { // as writeDelivered
			return nil, false
		}
	}
	return b, true
}
