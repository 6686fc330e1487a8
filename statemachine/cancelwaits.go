package statemachine

import "github.com/raftkv/raftkv/raft"

// CancelWaitsCommand returns the command that ends all waits of a node.
func CancelWaitsCommand(node raft.NodeID) []byte {
	return AppendCommand(nil, Command{Op: OpUnwait, Args: [][]byte{WaitID(node)}})
}
