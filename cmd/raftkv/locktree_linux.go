package main

import (
	"os"
	"slices"
	"syscall"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// processTree reports whether a process belongs to a job, whichever its parent is. Its descendants then do too.
type processTree func(procfs.Proc, procfs.ProcStat) bool

// adoptDescendants returns the tree of the children that this process starts from now on. Orphans stay in it.
func adoptDescendants() processTree {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // without it, only orphans are missed
	children := processTree(func(_ procfs.Proc, s procfs.ProcStat) bool { return s.PPID == os.Getpid() })
	// Earlier children are the guard, and those of a shell that ran "exec raftkv lock".
	earlier := []int{syscall.Getpgrp()}
	for _, s := range children.members() {
		earlier = append(earlier, s.PGRP)
	}
	return func(p procfs.Proc, s procfs.ProcStat) bool {
		return children(p, s) && !slices.Contains(earlier, s.PGRP)
	}
}

// markedProcesses returns the tree of the processes that have mark in their environment.
func markedProcesses(mark string) processTree {
	return func(p procfs.Proc, _ procfs.ProcStat) bool {
		env, _ := p.Environ() // unreadable for other users' processes
		return slices.Contains(env, mark)
	}
}

// outside returns the members that are not in a process group.
func (t processTree) outside(group int) (pids []int) {
	for _, s := range t.members() {
		if s.PGRP != group {
			pids = append(pids, s.PID)
		}
	}
	return pids
}

// members returns the processes of the tree that are in this process's session.
func (t processTree) members() (found []procfs.ProcStat) {
	self, err := procfs.Self()
	if err != nil || self.PID != os.Getpid() { // no /proc, or that of another PID namespace
		return nil
	}
	own, err := self.Stat()
	if err != nil {
		return nil
	}
	all, _ := procfs.AllProcs()
	children := map[int][]procfs.ProcStat{}
	for _, p := range all {
		switch s, err := p.Stat(); {
		case err != nil || s.Session != own.Session || s.PID == own.PID:
		case t(p, s):
			found = append(found, s)
		default:
			children[s.PPID] = append(children[s.PPID], s)
		}
	}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].PID]...)
	}
	return found
}
