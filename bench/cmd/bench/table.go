package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// What was measured besides recs, as rows of tables.
var fsyncs, failovers, fulls, sizeRows, catchUps, steadyRows, distantRows []string

var restarts []restartRec

// notCounted are runs that say nothing of a system, and why.
var notCounted []string

// addRow appends a row to a table and prints it as progress.
func addRow(rows *[]string, format string, args ...any) {
	*rows = append(*rows, fmt.Sprintf(format, args...))
	fmt.Fprintln(os.Stderr, (*rows)[len(*rows)-1])
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// report prints all that was measured.
func report(w io.Writer) {
	if len(recs) > 0 {
		fmt.Fprintln(w, table())
	}
	var restartRows []string
	for _, r := range restarts {
		restartRows = append(restartRows, r.String())
	}
	for _, t := range []struct {
		head string
		rows []string
	}{
		{"| test | clients | depth | ratio within a repetition | op/s: median (95 % interval) | p99 | repetitions |", ratios(recs)},
		{"| system | clients | op/s under strace | node 1: calls per op | node 2 | node 3 |", fsyncs},
		{"| system | test | median ms without writes | each, ms |", failovers},
		{"| system | budget MiB | % full | s | op/s | over the first row | disk bytes per byte, each node | errors | snapshots | aborted | peak RSS of a node MiB (of the budget) | nodes exited |", fulls},
		{"| system | budget MiB | value bytes | data MiB | server CPU µs per overwrite | over the first row | peak RSS of a node MiB (of the budget) |", sizeRows},
		{"| system | keys | requests/s | p50 ms | p99 of SET ms | p99.9 ms | longest ms | errors |", steadyRows},
		{"| system | round trip ms | median SET ms: 1 client | 32 clients with pauses | ratio |", distantRows},
		{"| system | values MiB | missed by a follower MiB | snapshots it fetched | its start -> caught up ms |", catchUps},
		{"| system | keys | load s | load: server CPU s | RSS of all nodes MiB | peak RSS MiB | disk of all nodes MiB | updates | all nodes killed -> first linearizable read ms | -> first write ms |", restartRows},
		{"| ratio within a repetition | time to load: median (95 % interval) | RSS | restart until the first write |", restartRatios(restarts)},
	} {
		if len(t.rows) > 0 {
			fmt.Fprintf(w, "%s\n%s|\n%s\n\n", t.head, strings.Repeat("|---", strings.Count(t.head, "|")-1), strings.Join(t.rows, "\n"))
		}
	}
	for _, x := range notCounted {
		fmt.Fprintln(w, "not counted:", x)
	}
}

// table prints the quietest repetition of every run.
func table() string {
	type key struct {
		t     string
		c, d  int
		s     string
		order int
	}
	var ks []key
	m := map[key][]rec{}
	for _, r := range recs {
		k := key{r.Test, r.Clients, r.Depth, r.System, 0}
		if m[k] == nil {
			ks = append(ks, k)
		}
		m[k] = append(m[k], r)
	}
	slices.SortStableFunc(ks, func(a, b key) int {
		if a.t != b.t {
			return strings.Compare(b.t, a.t)
		}
		if a.d != b.d {
			return max(a.d, 1) - max(b.d, 1)
		}
		return a.c - b.c
	})
	var b strings.Builder
	b.WriteString("| test | clients | depth | system | op/s | p50 ms | p99 ms | p99.9 ms | server CPU s/kop | client CPU s/kop | disk KiB/op | errors | noise cores | op/s, all repetitions |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|---|\n")
	ms := func(d time.Duration) string { return fmt.Sprintf("%.3f", millis(d)) }
	for _, k := range ks {
		v := m[k]
		// the quietest repetition, not the fastest
		r := slices.MinFunc(v, func(a, b rec) int { return int(1000 * (a.Noise - b.Noise)) })
		slices.SortFunc(v, func(a, b rec) int { return int(a.Rate - b.Rate) })
		if *together {
			r = v[len(v)/2]
			r.Rate, r.Sectors = (r.Rate+v[(len(v)-1)/2].Rate)/2, diskPerOp(v)
		}
		fmt.Fprintf(&b, "| %s | %d | %d | %s | %.0f | %s | %s | %s | %.3f | %.3f | %.2f | %d | %.2f | %.0f to %.0f |\n", r.Test, r.Clients, max(r.Depth, 1), r.System, r.Rate, ms(r.P50), ms(r.P99), ms(r.P999), r.ServerCPU, r.ClientCPU, r.Sectors, r.Errs, r.Noise, v[0].Rate, v[len(v)-1].Rate)
	}
	return b.String()
}

// diskPerOp returns the KiB written per operation in all runs together: a single one may hold two snapshots or none.
func diskPerOp(runs []rec) float64 {
	var kib, ops float64
	for _, r := range runs {
		kib += r.Sectors * float64(r.Ops)
		ops += float64(r.Ops)
	}
	return kib / max(ops, 1)
}
