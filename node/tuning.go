package node

// Tune changes how the node works, from now on. Writes that are open keep their deadlines.
func (n *Node) Tune(t Tuning) error {
	if err := t.Validate(); err != nil {
		return err
	}
	n.in.slow(t)
	return nil
}

// onTuning takes over what holds from now on.
func (r *Replica) onTuning(t Tuning) {
	r.cfg.Tuning = t
	r.verifier.onTuning()
	for _, g := range r.groups { // they end in the order of their deadlines
		g.deadline = min(g.deadline, r.tick+uint64(t.RequestTicks))
	}
}
