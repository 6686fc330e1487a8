// Package clustertest tests clusters of whole daemons under testing/synctest, on an in-memory network.
//
// Virtual time advances only while every goroutine waits, so computing and disk I/O take no time, and a
// busy machine cannot cause an election or a timeout. The tests use the default timeouts and never retry.
// Scheduling and election timeouts are still random: an assertion must allow for a split vote.
//
// See docs/decisions/0023-virtual-time.md for what belongs here and what needs the processes of package e2e.
package clustertest
