package mutants

// Large lists: chunks between two open ends.
var listMutants = []mutant{
	{"a copy writes into the room of the other", "copies of a list go on alone", "statemachine/internal/collection/listchain.go", []edit{
		{"	l.head.lent, l.tail.lent = true, true\n", ""},
	}, []string{"statemachine/internal/collection TestChain"}},
	{"the hash forgets the order", "the hash of a list tells its order", "statemachine/internal/collection/listchain.go", []edit{
		{"		e.hash = e.hash.up().plus(h)\n", "		e.hash = e.hash.plus(h)\n"},
	}, []string{"statemachine/internal/collection TestChain"}},
	{"chunks are never joined again", "changes all over a list leave it in few chunks", "statemachine/internal/collection/listchain.go", []edit{
		{"if data, at, _ := l.chunk(low - 1); len(data) < chunkRoom/2 {", "if _, at, _ := l.chunk(low - 1); false {"},
		{"if data, _, end := l.chunk(high); len(data) < chunkRoom/2 {", "if _, _, end := l.chunk(high); false {"},
	}, []string{"statemachine/internal/collection TestChainStaysWhole"}},
	{"LREM changes places that it still needs", "LREM goes from the end on", "statemachine/lists.go", []edit{
		{"	if c.Num >= 0 {\n		slices.Reverse(parts)", "	if false {\n		slices.Reverse(parts)"},
	}, []string{"statemachine TestRemoveAllOver"}},
	{"LMOVE pops first", "a list that is moved within itself is never gone", "statemachine/lists.go", []edit{
		{"\tex.st.pushed(there, to, c.Flags&FlagToRight != 0, codec.BytesOf(e))\n\tex.st.popped(it, from, c.Flags&FlagRight != 0, 1)\n", "\tex.st.popped(it, from, c.Flags&FlagRight != 0, 1)\n\tex.st.pushed(there, to, c.Flags&FlagToRight != 0, codec.BytesOf(e))\n"},
	}, []string{"statemachine TestTurningAListKeepsTheKey"}},
}
