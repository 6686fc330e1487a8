package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
)

// HeaderBytes is the length of a file's signature and version.
const HeaderBytes = 9

// IsFile reports whether head is the start of an RDB file.
func IsFile(head []byte) bool {
	return bytes.HasPrefix(head, []byte("REDIS")) || bytes.HasPrefix(head, []byte("VALKEY"))
}

// Read calls yield for each key and function library of an RDB file. Large
// collections come in parts. The checksum is at the end, so the records can be
// trusted only if Read returns nil. An error from yield is returned as it is.
func Read(r io.Reader, yield func(*Record) error) error { return new(Metadata).Read(r, yield) }

// Metadata is the content of a file besides its records.
type Metadata struct {
	StreamDB int      // selected at the start of the replication stream that follows the file
	Modules  []string // the first maxModules module types with data outside keys
}

const maxModules = 32

// Warning describes the data that the records leave out, or returns "".
func (m *Metadata) Warning() string {
	if len(m.Modules) == 0 {
		return ""
	}
	return "module data outside keys, such as search index definitions, is not copied: " + strings.Join(m.Modules, ", ")
}

// Read is the function Read, and also sets m.
func (m *Metadata) Read(r io.Reader, yield func(*Record) error) error {
	var stopped error
	d := &decoder{input: input{src: r, limit: maxString}, yield: func(r *Record) error {
		stopped = yield(r)
		return stopped
	}}
	d.header()
	for d.err == nil && d.next(m) {
	}
	d.trailer()
	offset := d.base + int64(d.pos)
	if stopped == nil && errors.Is(d.err, ErrUnsupported) {
		d.confirmUnsupported()
	}
	switch {
	case d.err == nil || stopped != nil:
		return stopped
	case d.Key != nil:
		return fmt.Errorf("at byte %d, in key %.80q: %w", offset, d.Key, d.err)
	default:
		return fmt.Errorf("at byte %d: %w", offset, d.err)
	}
}

func (d *decoder) header() {
	head := d.take(HeaderBytes)
	version, err := strconv.Atoi(string(bytes.TrimPrefix(bytes.TrimPrefix(head, []byte("REDIS")), []byte("VALKEY"))))
	if !IsFile(head) || err != nil {
		d.damaged("%q is not an RDB header", head)
	} else if !readableVersion(version) || (head[0] == 'V') != (version >= versionValkey9) {
		d.fail(fmt.Errorf("%w: the header %q is neither Redis's nor Valkey's", ErrVersion, head))
	}
	d.version = version
}

// next reads one record and reports whether another follows.
func (d *decoder) next(m *Metadata) bool {
	switch op := d.byte(); op {
	case opEnd:
		return false
	case opDatabase:
		d.DB = int(min(d.length(), math.MaxInt32))
	case opExpireSeconds:
		d.ExpireAt = max(1, 1000*d.signed(4))
	case opExpireMillis:
		d.ExpireAt = max(1, d.signed(8))
	case opFrequency:
		d.byte()
	case opIdle:
		d.length()
	case opDatabaseSizes:
		d.skipLengths(2)
	case opSlotSizes:
		d.skipLengths(3)
	case opProperty:
		switch name, value := string(d.string()), string(d.string()); name {
		case "repl-stream-db":
			db, _ := strconv.Atoi(value)
			m.StreamDB = max(db, 0)
		case "aof-base", "aof-preamble":
			if value == "1" {
				d.fail(ErrAOF)
			}
		}
	case opModuleData: // a module's own state, which belongs to no key
		if name := d.module(); len(m.Modules) < maxModules && !slices.Contains(m.Modules, name) {
			m.Modules = append(m.Modules, name)
		}
	case opFunction:
		d.add(Function, d.string())
		d.finish()
	default:
		if op < opLowest {
			d.Key = d.string()
		}
		d.value(op)
		d.finish()
	}
	return true
}

func (d *decoder) trailer() {
	if d.version >= versionChecksum {
		computed := checksum(d.sum, d.buf[:d.pos])
		if stored := d.little(8); stored != computed && stored != 0 { // 0: rdbchecksum no
			d.fail(fmt.Errorf("%w: the file is damaged", ErrChecksum))
		}
	}
	switch {
	case !d.has(1):
	case d.buf[d.pos] == '*': // a command
		d.fail(ErrAOF)
	default:
		d.damaged("data follows the end marker")
	}
}

// confirmUnsupported skips to the checksum, because damage can look like an unknown encoding.
func (d *decoder) confirmUnsupported() {
	const sumBytes = 8
	unsupported := d.err
	for d.err = nil; d.has(sumBytes + 1); {
		d.pos = len(d.buf) - sumBytes
	}
	d.trailer()
	if d.version < versionChecksum || d.err == nil {
		d.err = unsupported
	}
}

// ParsePayload decodes a reply of DUMP. The value may alias payload. If its
// elements, at one extra byte each, exceed limit, the error is ErrTooLarge.
func ParsePayload(payload []byte, limit int) (v Value, err error) {
	var parts [][][]byte
	d, fields := openPayload(payload, limit), 0
	d.whole = true
	err = d.payload(func(r *Record) error {
		if limit -= r.Size() + len(r.Elements) + len(r.Entries); limit < 0 {
			return ErrTooLarge
		}
		before := fields
		parts, fields = append(parts, r.Elements), fields+len(r.Elements)/2
		if !r.Continued {
			v = r.Value
			return nil
		}
		if v.FieldExpiry != nil || r.FieldExpiry != nil {
			v.FieldExpiry = append(padded(v.FieldExpiry, before), padded(r.FieldExpiry, len(r.Elements)/2)...)
		}
		v.Entries = append(v.Entries, r.Entries...)
		v.State, v.Feature = r.State, r.Feature
		return nil
	})
	if err == nil && d.all != nil {
		v.Elements = d.all
	} else if len(parts) > 1 {
		v.Elements = slices.Concat(parts...)
	}
	return v, err
}

// ReadPayload decodes a reply of DUMP in parts, as Read does. The records have no key.
func ReadPayload(payload []byte, yield func(*Record) error) error {
	return openPayload(payload, maxString).payload(yield)
}

// ParseFunctionPayload returns the sources in a reply of FUNCTION DUMP. limit bounds their total size.
func ParseFunctionPayload(payload []byte, limit int) (sources [][]byte, err error) {
	d := openPayload(payload, limit)
	for d.has(1) {
		if d.byte() != opFunction {
			d.damaged("not a function library")
		}
		source := d.string()
		if sources, d.limit = append(sources, source), d.limit-len(source); d.limit < 0 {
			d.fail(ErrTooLarge)
		}
	}
	return sources, d.err
}

// openPayload checks the version and checksum at the end of a payload.
func openPayload(payload []byte, limit int) *decoder {
	d, end := new(decoder), len(payload)-10
	if end < 0 || checksum(0, payload[:end+2]) != binary.LittleEndian.Uint64(payload[end+2:]) {
		d.fail(ErrChecksum)
		return d
	}
	d.buf, d.limit, d.version = payload[:end], limit, int(binary.LittleEndian.Uint16(payload[end:]))
	if !readableVersion(d.version) {
		d.fail(fmt.Errorf("%w %d", ErrVersion, d.version))
	}
	return d
}

// payload decodes the one value that the input must be.
func (d *decoder) payload(yield func(*Record) error) error {
	d.yield = yield
	d.value(d.byte())
	if d.has(1) || d.empty() {
		d.damaged("the payload is not one value")
	}
	d.finish()
	return d.err
}
