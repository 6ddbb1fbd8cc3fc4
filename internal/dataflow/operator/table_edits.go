package operator

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// An Edit is the JSON value of a record in an edits topic. The record's key is the row's. Keys and values have the store's encoding.
type Edit struct {
	Batch    string  `json:"batch"`              // identifies the command that wrote it
	Row      int64   `json:"row"`                // position in the batch, from 1
	Expected *[]byte `json:"expected,omitempty"` // the current value; nil if the row must not exist
	Value    *[]byte `json:"value,omitempty"`    // nil deletes the row
	Time     *int64  `json:"time,omitempty"`     // event time in ms; see editTime
}

// An EditConflict is the JSON value of a record in a conflicts topic: an edit that was not applied.
type EditConflict struct {
	Batch   string          `json:"batch"`
	Row     int64           `json:"row"`
	Reason  string          `json:"reason"`
	Current json.RawMessage `json:"current,omitempty"` // the row's value, if it has one and it is small
	Error   string          `json:"error,omitempty"`   // why the edit is invalid
}

// Values of EditConflict.Reason.
const (
	EditUnchanged = "unchanged" // the row already is what the edit would make it, as when a command is repeated
	EditExists    = "exists"
	EditMissing   = "missing"
	EditDiffers   = "differs"
	EditInvalid   = "invalid"
)

// maxReportedValue limits the value in an EditConflict, so that the report is never too large for its topic.
const maxReportedValue = 16 << 10

// An editTarget is an operator whose rows can be replaced. Keys and values are encoded.
type editTarget interface {
	currentRow(c *flow.Context, key []byte) (value *[]byte, ms int64, err error)
	// replaceRow returns an error if the key or value cannot be decoded. Other errors fail the task.
	replaceRow(c *flow.Context, key []byte, value *[]byte) error
}

var _ editTarget = (*table[string, string])(nil)

// findEditTarget returns the operator of a table, which the task must have built.
func findEditTarget(t *flow.Env, table int32) editTarget {
	ops := t.Stateful()
	return ops[slices.IndexFunc(ops, func(op flow.Stateful) bool { return op.Node() == int(table) })].(editTarget)
}

// An EditSource applies the records of an edits topic to a table. The table's operator reports the changes like any others.
type EditSource struct {
	Table     int32
	Conflicts *flow.Topic
	Render    func(value []byte) (json.RawMessage, error) // the value as queries show it

	target editTarget
}

// TimeOf implements flow.Source. Edits precede the records of all other inputs.
func (*EditSource) TimeOf(*kgo.Record) int64 { return math.MinInt64 }

// Read implements flow.Source. An edit never advances the watermark, and an invalid one does not stop the application.
func (s *EditSource) Read(c *flow.Context, rec *kgo.Record) (int64, bool) {
	ms := rec.Timestamp.UnixMilli()
	begin(c, rec, ms)
	c.Headers, c.Operator = nil, s.Table
	var e Edit
	var conflict EditConflict
	err := json.Unmarshal(rec.Value, &e)
	if err == nil && e.Expected == nil && e.Value == nil {
		err = errors.New("the edit has neither an expected nor a new value; give at least one of them")
	}
	if err == nil {
		conflict, err = s.apply(c, rec.Key, e)
	}
	if err != nil {
		conflict = EditConflict{Reason: EditInvalid, Error: fmt.Sprintf("%.1000s", err)}
	}
	if conflict.Reason == "" || c.Err != nil {
		return ms, false
	}
	if conflict.Reason != EditUnchanged {
		c.Drop(s.Table, flow.EditConflict)
	}
	conflict.Batch, conflict.Row = fmt.Sprintf("%.100s", e.Batch), e.Row
	report, err := json.Marshal(conflict)
	if err != nil {
		c.Fail(err)
		return ms, false
	}
	c.Env.Out.Send(s.Conflicts, 0, bytes.Clone(rec.Key), report, c.Env.Now(), nil)
	return ms, false
}

// apply compares and sets a row. The conflict has no reason if the edit was applied.
func (s *EditSource) apply(c *flow.Context, key []byte, e Edit) (conflict EditConflict, _ error) {
	if s.target == nil { // the table's operator is built by its other input
		s.target = findEditTarget(c.Env, s.Table)
	}
	current, rowTime, err := s.target.currentRow(c, key)
	switch {
	case err != nil:
		c.Fail(err)
		return conflict, nil
	case s.same(current, e.Expected):
		c.Time = editTime(e, rowTime, c.Time)
		return conflict, s.target.replaceRow(c, key, e.Value)
	case s.same(current, e.Value):
		return EditConflict{Reason: EditUnchanged}, nil
	case current == nil:
		return EditConflict{Reason: EditMissing}, nil
	}
	if conflict.Reason = EditDiffers; e.Expected == nil {
		conflict.Reason = EditExists
	}
	if shown, err := s.Render(*current); err == nil && len(shown) <= maxReportedValue {
		conflict.Current = shown
	}
	return conflict, nil
}

// same compares two values as queries show them, since that is where operators get the expected value from.
func (s *EditSource) same(a, b *[]byte) bool {
	if a == nil || b == nil {
		return a == b
	}
	if bytes.Equal(*a, *b) {
		return true
	}
	x, xerr := s.Render(*a)
	y, yerr := s.Render(*b)
	return xerr == nil && yerr == nil && bytes.Equal(x, y)
}

// editTime returns the event time of an edit: its own, or else tableTime, which is the later of the row's time and the watermark,
// or else the timestamp of the edit's record.
func editTime(e Edit, tableTime, written int64) int64 {
	switch {
	case e.Time != nil:
		return *e.Time
	case tableTime != eventtime.None:
		return tableTime
	}
	return written
}

// currentRow implements editTarget. ms is the later of the row's time and the watermark.
func (op *aggregate[K, V, A]) currentRow(c *flow.Context, key []byte) (value *[]byte, ms int64, err error) {
	if ms = op.fired(c); ms == eventtime.Infinite {
		ms = eventtime.None
	}
	r, err := op.store.Get(key)
	if err != nil || !op.isLive(c, r, r != nil) {
		return nil, ms, err
	}
	b, err := op.Value.Append([]byte{}, r.Value)
	return &b, max(ms, r.Time), err
}

// replaceRow implements editTarget.
func (op *aggregate[K, V, A]) replaceRow(c *flow.Context, key []byte, value *[]byte) error {
	k, err := op.Key.Decode(key)
	if err != nil {
		return fmt.Errorf("cannot decode the key: %w", err)
	}
	var a A
	if value != nil {
		if a, err = op.Value.Decode(*value); err != nil {
			return fmt.Errorf("cannot decode the value: %w", err)
		}
	}
	r, existed, err := op.upsert(c, key)
	if err != nil {
		c.Fail(err)
		return nil
	}
	change := Change[A]{Old: op.oldEntry(r, existed)}
	op.guard.Forget(r.Key())
	if value == nil {
		op.store.Remove(r)
	} else {
		r.Value = a
	}
	r.Time, r.Headers = c.Time, c.Headers
	op.touch(c, r)
	if value != nil {
		change.New = entryOf(r)
	}
	if op.Changes != nil {
		op.reportChange(c, k, key, r, change)
	}
	return nil
}
