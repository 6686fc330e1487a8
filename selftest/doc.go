// Package selftest runs real raftkv daemons on loopback, torments them and
// checks what clients saw: nothing acknowledged is lost, nothing is applied
// twice, and every history is linearizable. raftkv selftest and the tests in
// e2e and test/compat are made of it. Your own tests can use Cluster too: see the example.
//
// Read Run first, then faults, Workload, Recorder and Rules.
package selftest
