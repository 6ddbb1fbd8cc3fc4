package operator

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/subkey"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// A failed change leaves the aggregate as it was, but the table has moved on: its next change of that row retracts a value that was
// never added. So each group has a ledger, which maps such a value to what the aggregate contains in its place: the row's previous
// value, or nothing. Changes do not carry the key of their row, and need not, because equal values are interchangeable.
//
// The ledger is a set of stacks, named by the hash of a value. Each is stored under subkeys of the group: index 0 has the
// height in Failed, and the others have an encoded Change in Extra. An entry is deleted when its table row changes again.
type ledger[V, A any] struct {
	c      *flow.Context
	rows   *expiring[Group[A]]
	group  *store.Row[Group[A]]
	serde  ChangeSerde[V]
	forget func(row string) // Guard.Forget
}

// skippedRemovals names the stack of deleted rows that are still in the aggregate.
const skippedRemovals = "removed"

// ledgerHeader names, in the dead letter of a change, the stack that has its entry. If the entry is gone when the dead letter is
// redriven, a later change of the row has superseded it.
const ledgerHeader = "weir-failed-change"

func (l ledger[V, A]) check(err error) bool {
	if err != nil {
		l.c.Fail(fmt.Errorf("operator %s: cannot read or write the stored list of failed row updates for grouping key %q, "+
			"without which the aggregate would become wrong; if a serde has failed, make it accept the table's rows: %w",
			l.c.Env.Names[l.rows.node], l.group.Key(), err))
	}
	return err == nil
}

func (l ledger[V, A]) stackOf(v V) string {
	encoded, err := l.serde.Value.Append(nil, v)
	l.check(err)
	hash := sha256.Sum256(encoded)
	return hex.EncodeToString(hash[:16])
}

func (l ledger[V, A]) get(stack string, index int64) (g Group[A]) {
	if r, err := l.rows.store.Get(subkey.New(l.group.Key(), stack, uint32(index))); l.check(err) && r != nil {
		g = r.Value
	}
	return g
}

// set writes a row of a stack, or deletes it if it is empty.
func (l ledger[V, A]) set(stack string, index, height int64, entry []byte) {
	r, _, err := l.rows.store.Upsert(subkey.New(l.group.Key(), stack, uint32(index)))
	if !l.check(err) {
		return
	}
	r.Value, r.Time = Group[A]{Failed: height, Extra: string(entry)}, max(l.c.Time, l.group.Time)
	if height == 0 && entry == nil {
		l.rows.store.Remove(r)
	}
	l.rows.touch(l.c, r)
}

func (l ledger[V, A]) height(stack string) int64 { return l.get(stack, 0).Failed }

func (l ledger[V, A]) push(stack string, e Entry[V]) {
	if entry, err := l.serde.Append(nil, Change[V]{Old: e}); l.check(err) {
		height := l.height(stack) + 1
		l.set(stack, height, 0, entry)
		l.resize(stack, height, 1)
	}
}

func (l ledger[V, A]) peek(stack string) (e Entry[V], found bool) {
	entry := l.get(stack, l.height(stack)).Extra
	if entry == "" {
		return e, false
	}
	ch, err := l.serde.Decode([]byte(entry))
	return ch.Old, l.check(err)
}

func (l ledger[V, A]) pop(stack string) {
	height := l.height(stack)
	l.set(stack, height, 0, nil)
	l.resize(stack, height-1, -1)
}

func (l ledger[V, A]) resize(stack string, height, by int64) {
	l.set(stack, 0, height, nil)
	l.group.Value.Failed = max(0, l.group.Value.Failed+by)
	l.forget(l.group.Key())
}

func (op *groupedTable[K, V, A]) ledgerOf(c *flow.Context, r *store.Row[Group[A]]) ledger[V, A] {
	return ledger[V, A]{c, &op.expiring, r, ChangeSerde[V]{op.regrouping.Rows}, op.groups.Forget}
}

// applyTracked applies a change to the group in r and keeps its ledger. It reports whether the aggregate was updated. redriven is
// the record's ledgerHeader, if it has one.
func (op *groupedTable[K, V, A]) applyTracked(c *flow.Context, r *store.Row[Group[A]], ch Change[V], redriven string) bool {
	if r.Value.Failed == 0 && redriven == "" {
		ok := op.attempt(c, r, ch)
		if !ok {
			op.recordFailure(op.ledgerOf(c, r), ch, "")
		}
		return ok
	}
	l, stack := op.ledgerOf(c, r), redriven
	if stack == "" && ch.Old.Present {
		stack = l.stackOf(ch.Old.Value)
	}
	switch contained, found := l.peek(stack); {
	case found:
		ch.Old = contained
	case redriven != "":
		c.Drop(op.Spec.Node, flow.Older)
		return false
	default:
		stack = ""
	}
	if c.Err != nil || !op.attempt(c, r, ch) {
		op.recordFailure(l, ch, stack)
		return false
	}
	if stack != "" {
		l.pop(stack)
	}
	if redriven != "" && ch.New.Present && l.stackOf(ch.New.Value) != redriven { // the dead letter was edited, the table was not
		l.push(redriven, ch.New)
	}
	op.retryRemovals(l)
	return true
}

// recordFailure notes that the aggregate still contains ch.Old, which came from the given stack if that is not empty.
func (op *groupedTable[K, V, A]) recordFailure(l ledger[V, A], ch Change[V], stack string) {
	if l.c.Err != nil || !ch.New.Present && op.Policy.Action == flow.DeadLetter { // a redrive repeats the removal
		return
	}
	if stack != "" {
		l.pop(stack)
	}
	if ch.New.Present {
		l.push(l.stackOf(ch.New.Value), ch.Old)
	} else {
		l.push(skippedRemovals, ch.Old)
	}
}

// retryRemovals repeats skipped removals, which may succeed now that the aggregate has changed. If no other rows are left, the
// group ends without them.
func (op *groupedTable[K, V, A]) retryRemovals(l ledger[V, A]) {
	r := l.group
	for l.c.Err == nil {
		removed, found := l.peek(skippedRemovals)
		if !found {
			return
		}
		g, ok := Group[A]{Failed: r.Value.Failed}, true
		if r.Value.Rows > l.height(skippedRemovals) {
			g, ok = reevaluate(l.c, op.Policy, op.Spec.Node, func(ch Change[V]) Group[A] {
				return op.fold(op.groups.Writable(r.Value), ch)
			}, Change[V]{Old: removed})
		}
		if !ok {
			return
		}
		r.Value = g
		l.pop(skippedRemovals)
	}
}

// attempt folds a change into r under the error policy, and reports whether it succeeded.
func (op *groupedTable[K, V, A]) attempt(c *flow.Context, r *store.Row[Group[A]], ch Change[V]) bool {
	source := c.Source
	g, ok := call(c, op.Policy, op.Spec.Node, func(own Change[V]) (g Group[A]) {
		failed := true
		if op.Policy.Action == flow.DeadLetter && ch.New.Present && source != nil {
			defer func() {
				if failed {
					c.Source = withLedgerHeader(source, op.ledgerOf(c, r).stackOf(ch.New.Value))
				}
			}()
		}
		if op.copyRow != nil { // the ledger needs the values as they arrived
			own.Old.Value, own.New.Value = op.copyRow.Of(own.Old.Value), op.copyRow.Of(own.New.Value)
		}
		if op.groups == nil {
			g = op.fold(r.Value, own)
		} else {
			g = op.groups.Add(c, r.Key(), &r.Value, op.apply, own, r.Value.Rows > 0)
		}
		failed = false
		return g
	}, ch)
	if c.Source = source; ok {
		r.Value = g
	}
	return ok
}

func withLedgerHeader(r *kgo.Record, stack string) *kgo.Record {
	marked := *r
	_, headers := cutLedgerHeader(r.Headers)
	marked.Headers = append(slices.Clip(headers), kgo.RecordHeader{Key: ledgerHeader, Value: []byte(stack)})
	return &marked
}

func cutLedgerHeader(headers []kgo.RecordHeader) (stack string, rest []kgo.RecordHeader) {
	for i := range headers {
		if headers[i].Key == ledgerHeader {
			return string(headers[i].Value), slices.Concat(headers[:i], headers[i+1:])
		}
	}
	return "", headers
}
