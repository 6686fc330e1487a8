//go:build unix && !linux

package main

// processTree finds no processes here: a job is just its process group.
type processTree struct{}

func adoptDescendants() processTree      { return processTree{} }
func markedProcesses(string) processTree { return processTree{} }
func (processTree) outside(int) []int    { return nil }
