package operator

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// Regroup rekeys table changes by group. If a row moves to another group, the retraction from the old group is emitted
// before the addition to the new one.
func Regroup[K, V, K2 any](
	t *flow.Env, node int32, p *flow.Policy, keys serde.Serde[K2], group func(KeyedEntry[K, V]) K2, next flow.Push[K2, Change[V]],
) flow.Push[K, Change[V]] {
	group = onCopy(group, rowCopier[K, V]())
	var left, joined groupKey
	grouping := t.GroupingAt(int(node))
	return func(c *flow.Context, k K, ch Change[V]) {
		var from, to K2
		if ch.Old.Present {
			from, ch.Old.Present = evaluateOld(c, p, node, group, KeyedEntry[K, V]{k, ch.Old})
		}
		if ch.New.Present {
			to, ch.New.Present = evaluateNew(c, p, node, group, KeyedEntry[K, V]{k, ch.New})
		}
		isUpdate := ch.Old.Present && ch.New.Present
		if isUpdate || grouping != nil {
			// The sink applies its policy to a single key that cannot be encoded, but an update needs both for the comparison.
			err := cmp.Or(left.set(keys, from, ch.Old.Present), joined.set(keys, to, ch.New.Present))
			if err != nil && (isUpdate || flow.IsTransient(err)) {
				c.Fail(fmt.Errorf("operator %s: cannot encode the grouping key: %w", c.Env.Names[node], err))
			}
		}
		if grouping != nil {
			grouping.Left, grouping.Joined = left.hash(), joined.hash()
		}
		raw := c.RawKey
		c.RawKey = nil
		switch {
		case c.Err != nil:
		case isUpdate && bytes.Equal(left.encoded, joined.encoded):
			next(c, to, ch)
		default:
			if ch.Old.Present {
				next(c, from, Change[V]{Old: ch.Old})
			}
			if ch.New.Present && c.Err == nil {
				next(c, to, Change[V]{New: ch.New})
			}
		}
		c.RawKey = raw
	}
}

// A groupKey is the group of one side of a change.
type groupKey struct {
	encoded []byte
	exists  bool
}

func (g *groupKey) set[K any](keys serde.Serde[K], k K, exists bool) (err error) {
	if exists {
		g.encoded, err = keys.Append(g.encoded[:0], k)
	}
	g.exists = exists && err == nil
	return err
}

func (g *groupKey) hash() flow.GroupHash {
	if !g.exists {
		return 0
	}
	return flow.HashGroup(g.encoded)
}

// ChangeSerde encodes changes for a repartition topic:
//
//	flags | [uvarint length | old value] | [new value]
//
// Row timestamps are omitted; downstream operators use the record's.
type ChangeSerde[V any] struct{ Value serde.Serde[V] }

const (
	hasOld = 1 << iota
	hasNew
)

// Append implements serde.Serde.
func (s ChangeSerde[V]) Append(dst []byte, ch Change[V]) ([]byte, error) {
	at := len(dst)
	dst = append(dst, 0)
	if ch.Old.Present {
		dst[at] |= hasOld
		var err error
		if dst, err = appendSized(dst, s.Value, ch.Old.Value); err != nil {
			return dst, err
		}
	}
	if !ch.New.Present {
		return dst, nil
	}
	dst[at] |= hasNew
	return s.Value.Append(dst, ch.New.Value)
}

// Unchanged returns a function that reports whether an encoded Change has equal old and new values. It returns nil if s
// is not a ChangeSerde.
func Unchanged(s any) func(change []byte) bool {
	if changes, ok := s.(interface{ unchanged([]byte) bool }); ok {
		return changes.unchanged
	}
	return nil
}

func (s ChangeSerde[V]) unchanged(change []byte) bool {
	if len(change) == 0 || change[0] != hasOld|hasNew {
		return false
	}
	old, now, ok := lenprefix.Cut(change[1:])
	return ok && bytes.Equal(old, now)
}

// Decode implements serde.Serde.
func (s ChangeSerde[V]) Decode(src []byte) (ch Change[V], err error) {
	if len(src) == 0 || src[0]&^(hasOld|hasNew) != 0 {
		return ch, fmt.Errorf("invalid table change record (%d bytes)", len(src))
	}
	flags, rest := src[0], src[1:]
	if flags&hasOld != 0 {
		var old []byte
		if old, rest, ch.Old.Present = lenprefix.Cut(rest); !ch.Old.Present {
			return ch, errors.New("cannot decode a table change record: the data is truncated")
		}
		if ch.Old.Value, err = s.Value.Decode(old); err != nil {
			return ch, err
		}
	}
	if flags&hasNew != 0 {
		ch.New.Present = true
		ch.New.Value, err = s.Value.Decode(rest)
	}
	return ch, err
}

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (s ChangeSerde[V]) Describe() string { return "change of " + serde.Describe(s.Value) }
