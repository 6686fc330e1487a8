package node

// prefetcher is a Machine that can load the keys of its next commands into the CPU cache.
type prefetcher interface {
	Prefetch(commands [][]byte)
}

// prefetchCommands is how many commands are prefetched together. Their values should fit into the L1 cache.
const prefetchCommands = 32

// prefetch announces the first commands of a list to the machine.
func prefetch[T any](a *Applier, list []T, command func(*T) []byte) {
	m, ok := a.m.(prefetcher)
	if !ok || len(list) < 2 || a.discarded {
		return
	}
	defer a.containRead(new(error)) // it changes nothing, and the commands run without it
	next := a.upcoming[:min(len(list), prefetchCommands)]
	for i := range next {
		next[i] = command(&list[i])
	}
	m.Prefetch(next)
	clear(next)
}
