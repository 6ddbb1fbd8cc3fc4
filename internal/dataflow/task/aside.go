package task

import "slices"

// aside reports whether nobody waits for an input: see graph.Node.Aside.
func (t *Task) aside(in *Input) bool { return t.cfg.Plan.Nodes[in.node].Aside }

// setAside lets the inputs that nobody waits for have no part in the watermark.
func (t *Task) setAside() {
	for _, s := range t.stages {
		if s != &t.stage && !slices.ContainsFunc(t.inputs, func(in *Input) bool { return in.stage <= s.number && !t.aside(in) }) {
			continue // a stage that waits for no input would never advance
		}
		for i, in := range t.inputs {
			if t.aside(in) && in.stage <= s.number {
				s.merge.SetAside(i)
			}
		}
	}
}
