package transport

import (
	"bytes"
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// The fields are found by reflection, so a new one that plain.go does not know fails here.
func TestPlainMessagesAreEncodedAsByTheCodec(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var w, got wireMessage
		for field, value := range reflect.ValueOf(&w).Elem().Fields() {
			if value.CanUint() {
				bound := uint64(1) << rapid.SampledFrom([]int{0, 7, 8, 16, 32, 64}).Draw(t, field.Name)
				value.SetUint(bound - rapid.Uint64Range(0, 1).Draw(t, "below"))
			}
		}
		want, err := newEncoder().append(nil, &w, 1)
		if b := w.appendPlain(nil); err != nil || !bytes.Equal(b, want) {
			t.Fatalf("encoded as %x, want %x (%v)", b, want, err)
		}
		rest, ok := got.cutPlain(append(want, "next"...))
		if ok != (w.Kind < 128 && w.Flags < 128) || ok && (string(rest) != "next" || !reflect.DeepEqual(got, w)) {
			t.Fatalf("%+v was decoded as %+v, %t, with %q left", w, got, ok, rest)
		}
	})
}

func FuzzPlainMessage(f *testing.F) {
	f.Add(messagesFrame(f, frameMessages, sampleReply())[frameHeader:])
	f.Add(messagesFrame(f, frameEntries, sampleAppend())[frameHeader:])
	f.Fuzz(func(t *testing.T, b []byte) {
		var got, want wireMessage
		rest, ok := got.cutPlain(b)
		if !ok {
			return
		}
		if err := newDecoder().value(b[:len(b)-len(rest)], &want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("decoded as %+v, by the codec as %+v (%v)", got, want, err)
		}
	})
}
