package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// A Shared is a store that several processors of a task use. Each call of one of them
// uses it as it uses the processor's own state.
type Shared struct {
	op *processor[struct{}, struct{}, struct{}]
}

// OpenShared makes the store of a node for a task.
func OpenShared(t *flow.Task, node int, d state.Descriptor, declared []state.Declared) (*Shared, error) {
	p := Processor[struct{}, struct{}, struct{}]{
		Spec: Spec[struct{}, struct{}, struct{}]{Node: int32(node), Policy: &flow.Policy{}, Descriptor: d, Hold: t.Holds[node]},
	}
	op, err := p.open(t, declared)
	return &Shared{op}, err
}

// Join lets a further processor use what it has declared as the first one has.
func (s *Shared) Join(d state.Declared) { s.op.Join(d) }

// A commons is the shared stores of a processor.
type commons []*Shared

// begin lets a call use the stores, at an event time, with the watermark by which rows
// have expired.
func (s commons) begin(time, now int64, revocable bool) {
	for _, one := range s {
		one.op.Begin(nil, time, now, revocable)
	}
}

// broken is why one of them could not be read.
func (s commons) broken() error {
	for _, one := range s {
		if err := one.op.Broken(); err != nil {
			return err
		}
	}
	return nil
}

func (s commons) refused() error {
	for _, one := range s {
		if err := one.op.Refused(); err != nil {
			return err
		}
	}
	return nil
}

func (s commons) revoke() {
	for _, one := range s {
		one.op.Revoke()
	}
}

// end ends the call, and reports whether the task can go on.
func (s commons) end(c *flow.Context) bool {
	for _, one := range s {
		if err := one.op.End(); err != nil {
			c.Fail(fmt.Errorf("operator %s: %w", c.Task.Names[one.op.Spec.Node], err))
		}
		one.op.lower(c)
	}
	return c.Err == nil
}
