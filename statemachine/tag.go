package statemachine

// tagMarker starts an entry that carries a tag: marker, length (one byte), tag, command. It takes the place of an
// opcode but is not an operation, so a tag is unknown anywhere but at the start of an entry.
const tagMarker = 14

// CarriedReadsLevel allows forwards of tagged writes that have reads between them, a packet that older binaries reject.
const CarriedReadsLevel = 7

// Tags encodes the tags by which a node recognizes its forwarded writes in the log. A tag is opaque here and never
// affects the state. Tags implements node.Tagger.
type Tags struct{}

// Level returns the first level at which entries may carry tags.
func (Tags) Level() uint32 { return tagLevel }

// Append appends the prefix that tags the command after it. The tag has 1 to 255 bytes.
func (Tags) Append(dst, tag []byte) []byte {
	return append(append(dst, tagMarker, byte(len(tag))), tag...)
}

// Split returns the tag of an entry, or nil, and its command. Both alias data.
func (Tags) Split(data []byte) (tag, cmd []byte) {
	if len(data) < 2 || data[0] != tagMarker || data[1] == 0 || int(data[1]) > len(data)-2 {
		return nil, data
	}
	end := 2 + int(data[1])
	return data[2:end], data[end:]
}

// Untagged returns the command in the data of a command entry.
func Untagged(data []byte) []byte {
	_, cmd := Tags{}.Split(data)
	return cmd
}
