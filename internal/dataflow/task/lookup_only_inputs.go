package task

import "slices"

// isLookupOnly reports whether an input only feeds lookup tables; see graph.Node.LookupOnly.
func (t *Task) isLookupOnly(in *Input) bool { return t.cfg.Plan.Nodes[in.node].LookupOnly }

// excludeLookupOnly excludes lookup-only inputs from the watermark.
func (t *Task) excludeLookupOnly() {
	for _, s := range t.stages {
		if s != &t.stage && !slices.ContainsFunc(t.inputs, func(in *Input) bool { return in.stage <= s.number && !t.isLookupOnly(in) }) {
			continue // a stage that waits for no input would never advance
		}
		for i, in := range t.inputs {
			if t.isLookupOnly(in) && in.stage <= s.number {
				s.merge.SetAside(i)
			}
		}
	}
}
