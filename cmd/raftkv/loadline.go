package main

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/config"
)

// loadItem is what one line of a file for load asks for.
type loadItem struct {
	db         dbFlag
	key, value string
	document   *client.Document // what is no string
	expires    int64            // milliseconds since the Unix epoch; 0: not at a fixed time
	ttl        time.Duration    // from now on; 0: none
}

// loadFields are the fields of a line. Those of the second row are of scan and watch, and change nothing.
func loadFields() [13]string {
	return [...]string{"key", "key_base64", "value", "value_base64", "expires", "ttl", "type", "db", "field_expires",
		"event", "index", "place", "version"}
}

// parseLoadLine reads one line, not blank. The library alone would change data without a
// word: it replaces bytes that are no UTF-8 and half characters, takes the last of a
// repeated field and passes over one that it doesn't know. All of that is an error here.
func parseLoadLine(line []byte) (it loadItem, err error) {
	if err := notText(line); err != nil {
		return it, err
	}
	if line[0] != '{' {
		return it, fmt.Errorf(`%.60s is not an object: each line holds one key, such as {"key":"a","value":"1"}; convert an array with jq -c '.[]'`, line)
	}
	if !json.Valid(line) {
		return it, notJSON(line)
	}
	raw, err := splitFields(line)
	if err != nil {
		return it, err
	}
	if event := string(raw[9]); event != "" && event != `"changed"` {
		return it, fmt.Errorf("event %s sets no key", event)
	}
	if it.key, err = bytesField("key", raw[0], raw[1]); err != nil {
		return it, err
	}
	if err := it.life(raw[4], raw[5]); err != nil {
		return it, err
	}
	if db := string(raw[7]); db == "null" {
		return it, errors.New("db is null: give a database number, or omit the field")
	} else if db != "" {
		if err := it.db.Set(strings.TrimSuffix(strings.Trim(db, `"`), ".0")); err != nil {
			return it, fmt.Errorf("db %.40s: %w", db, err)
		}
	}
	kind := ""
	if raw[6] != nil && string(raw[6]) != "null" {
		if json.Unmarshal(raw[6], &kind) != nil {
			return it, fmt.Errorf(`type %.40s is not a string: hash, set, list, zset, stream or string`, raw[6])
		}
	}
	var fields map[string]int64
	if raw[8] != nil && (json.Unmarshal(raw[8], &fields) != nil || len(fields) > 0 && kind != "hash") {
		return it, errors.New(`field_expires belongs to a hash and looks like {"field":1766030400000}`)
	}
	if kind != "" && kind != "string" {
		it.document = &client.Document{Type: kind, Value: slices.Clone(raw[2]), ValueBase64: slices.Clone(raw[3]), Expires: it.expires, PTTL: it.ttl.Milliseconds(), FieldExpires: fields}
		return it, nil
	}
	it.value, err = bytesField("value", raw[2], raw[3])
	return it, err
}

// notText says what is wrong with bytes that aren't UTF-8, and how they become it.
func notText(line []byte) error {
	switch {
	case bytes.HasPrefix(line, []byte{0xff, 0xfe}), bytes.HasPrefix(line, []byte{0xfe, 0xff}), len(line) > 1 && (line[0] == 0) != (line[1] == 0):
		return errors.New("the file is UTF-16: save it as UTF-8, or iconv -f UTF-16 -t UTF-8 FILE | raftkv load")
	case bytes.HasPrefix(line, []byte{0x1f, 0x8b}):
		return errors.New("the file is compressed: zcat FILE | raftkv load")
	case bytes.IndexByte(line, 0) >= 0:
		return errors.New("a NUL byte: the file is damaged, or not text")
	case utf8.Valid(line):
		return nil
	}
	at := 0
	for r, n := utf8.DecodeRune(line); r != utf8.RuneError || n > 1; r, n = utf8.DecodeRune(line[at:]) {
		at += n
	}
	before := line[max(0, at-24):at]
	before = before[bytes.LastIndexByte(before, '"')+1:]
	return fmt.Errorf("byte 0x%02x after %q is not UTF-8: if the file is Latin-1, iconv -f LATIN1 -t UTF-8 FILE | raftkv load; put binary data in key_base64 and value_base64",
		line[at], strings.ToValidUTF8(string(before), ""))
}

// notJSON says why a line is none.
func notJSON(line []byte) error {
	var all any
	err := json.Unmarshal(line, &all)
	switch text := err.Error(); {
	case strings.Contains(text, "unexpected end"):
		return errors.New("the line ends in the middle: the file is truncated")
	case strings.Contains(text, "after top-level value") && bytes.Contains(line, []byte("}\r{")):
		return errors.New(`the lines end in CR alone: tr '\r' '\n' < FILE | raftkv load`)
	case strings.Contains(text, "after top-level value"):
		return errors.New("something follows the object: each needs a line of its own")
	}
	return fmt.Errorf(`not JSON, want {"key":"a","value":"1"}: %w`, err)
}

// splitFields finds the values of an object, by place in loadFields. The library has
// checked its syntax; it would say nothing of names that repeat or that nobody knows.
func splitFields(line []byte) (raw [13][]byte, err error) {
	const space = " \t\r\n"
	fields := loadFields()
	rest := bytes.TrimLeft(line[1:], space)
	for rest[0] != '}' {
		end := valueEnd(rest)
		name, err := textOf(rest[:end])
		if err != nil {
			return raw, err
		}
		i := slices.IndexFunc(fields[:], func(f string) bool { return strings.EqualFold(f, name) })
		if i < 0 {
			what := fmt.Sprintf("unknown field %q", name)
			if near := config.Nearest(name, fields[:]); near != "" {
				what += ", did you mean " + near + "?"
			}
			return raw, fmt.Errorf("%s; there are %s", what, strings.Join(fields[:9], ", "))
		}
		if raw[i] != nil {
			return raw, fmt.Errorf("%s stands twice", fields[i])
		}
		rest = bytes.TrimLeft(rest[end:], space)
		rest = bytes.TrimLeft(rest[1:], space) // behind the colon
		end = valueEnd(rest)
		raw[i] = rest[:end]
		rest = bytes.TrimLeft(rest[end:], space)
		if rest[0] == ',' {
			rest = bytes.TrimLeft(rest[1:], space)
		}
	}
	return raw, nil
}

// valueEnd is the length of the value that b begins with, which is valid JSON.
func valueEnd(b []byte) int {
	for i, depth := 0, 0; ; i++ {
		switch b[i] {
		case '"':
			for i++; b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
			if depth == 0 {
				return i + 1
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth <= 0 {
				return i + 1 + min(depth, 0) // a number or word ends before it
			}
		case ',', ' ', '\t', '\r', '\n':
			if depth == 0 {
				return i
			}
		}
	}
}

// textOf is the text of a string in JSON.
func textOf(raw []byte) (s string, err error) {
	if bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1]), nil
	}
	if half := halfCharacter(raw); half != "" {
		return "", fmt.Errorf("%s is an unpaired surrogate, which is not valid UTF-8; put binary data in key_base64 and value_base64", half)
	}
	return s, json.Unmarshal(raw, &s)
}

// bytesField is the text of a field, or what it holds in base64.
func bytesField(name string, plain, encoded []byte) (string, error) {
	if plain != nil && encoded != nil {
		return "", fmt.Errorf("%s and %s_base64 are mutually exclusive", name, name)
	}
	raw := plain
	if encoded != nil {
		raw = encoded
	}
	switch {
	case raw == nil || string(raw) == "null":
		return "", fmt.Errorf(`%s is missing; an empty one is "%s":""`, name, name)
	case raw[0] == '{' || raw[0] == '[':
		return "", fmt.Errorf(`%s is not a string but %.40s: put it in quotes, and \ before each quote in it`, name, raw)
	case raw[0] != '"':
		return "", fmt.Errorf(`%s is not a string but %s: write "%s":"%s"`, name, raw, name, raw)
	}
	s, err := textOf(raw)
	if err != nil || encoded == nil {
		return s, err
	}
	b, err := base64.StdEncoding.DecodeString(s)
	if err != nil {
		return "", fmt.Errorf("%s_base64: %w", name, err)
	}
	return string(b), nil
}

// halfCharacter finds an escape such as \ud800 in a text that the library has checked,
// without the other half of its pair.
func halfCharacter(raw []byte) string {
	escape := func(at int) rune { // -1: there is none
		if at+6 > len(raw) || raw[at] != '\\' || raw[at+1] != 'u' {
			return -1
		}
		n, _ := strconv.ParseUint(string(raw[at+2:at+6]), 16, 16)
		return rune(n)
	}
	for at := 0; ; {
		next := bytes.IndexByte(raw[at:], '\\')
		if next < 0 {
			return ""
		}
		at += next
		switch r := escape(at); {
		case !utf16.IsSurrogate(r):
			at += 2
		case utf16.DecodeRune(r, escape(at+6)) == utf8.RuneError:
			return string(raw[at : at+6])
		default:
			at += 12
		}
	}
}

// life reads how long the key lives.
func (it *loadItem) life(expires, ttl []byte) (err error) {
	if s := string(expires); s != "" && s != "null" {
		// Spreadsheets and data frames make texts and fractions of numbers.
		if it.expires, err = strconv.ParseInt(strings.TrimSuffix(strings.Trim(s, `"`), ".0"), 10, 64); err != nil {
			return fmt.Errorf("expires %.40s is not a number of milliseconds since 1970", s)
		}
		if now := time.Now(); it.expires > 0 && it.expires <= now.UnixMilli() && it.expires > now.Unix() {
			return fmt.Errorf("expires %d is in seconds: write milliseconds since 1970, %d000", it.expires, it.expires)
		}
	}
	if s := string(ttl); s != "" && s != "null" {
		var text string
		if json.Unmarshal(ttl, &text) != nil {
			return fmt.Errorf(`ttl %.40s needs a unit: write "ttl":"10s"`, s)
		}
		if it.ttl, err = config.ParseDuration(text); err != nil {
			return fmt.Errorf("ttl %.40q: %w", text, err)
		}
		if it.ttl < time.Millisecond {
			return fmt.Errorf("ttl %s is below 1ms", text)
		}
		if it.expires != 0 {
			return errors.New("ttl and expires are mutually exclusive")
		}
	}
	return nil
}
