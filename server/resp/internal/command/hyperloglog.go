package command

import "github.com/raftkv/raftkv/statemachine"

func init() { register(hyperLogLogCommands) }

func hyperLogLogCommands() []Spec {
	const group, since = "hyperloglog", "2.8.9"
	return []Spec{
		{Name: "pfadd", Arity: -2, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: group, Since: since,
			Cost: "O(1) for each element", Syntax: "key [element [element ...]]",
			Summary: "Add elements to a HyperLogLog; returns 1 if it changed", Parse: KeyAnd(statemachine.OpPFAdd)},
		{Name: "pfcount", Arity: -2, Flags: Read, Keys: KeyRange(1, -1, 1, RW|Access), Group: group, Since: since,
			Cost: "O(1) for each key", Syntax: "key [key ...]",
			Summary: "Estimate the number of distinct elements in the union of HyperLogLogs",
			Parse:   allKeys(statemachine.OpPFCount)},
		{Name: "pfmerge", Arity: -2, Flags: Write | DenyOOM,
			Keys: KeyAt(1, RW|Access|Insert).And(KeyRange(2, -1, 1, RO|Access)), Group: group, Since: since,
			Cost: "O(1) for each key", Syntax: "destkey [sourcekey [sourcekey ...]]", Summary: "Merge HyperLogLogs into one",
			Parse: allKeys(statemachine.OpPFMerge)},
	}
}
