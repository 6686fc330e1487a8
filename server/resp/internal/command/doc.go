// Package command turns the arguments of Redis commands into commands of the state machine, and their
// results into replies. It knows no server, connection or node, so connections, transactions and scripts
// all use it in the same way:
//
//	arguments ── Request.Prepare ──> statemachine.Command
//	    reply <── Spec.WriteReply ── statemachine.Result
//
// Each command is one Spec, registered by the file that holds its parser. Commands that need a server or
// a connection, such as CLIENT and INFO, are in package server/resp.
//
// A parser returns an error reply as a string, and "" on success.
//
// Read Spec first, then Request.Prepare, then strings.go.
package command
