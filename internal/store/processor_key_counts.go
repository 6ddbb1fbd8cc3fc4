package store

import "github.com/weirstream/weir/internal/store/keys"

// A keyCount is the number of record keys for which a state variable holds a value.
type keyCount struct {
	keys   int64
	before int64 // keys when the current call began
}

// Count makes the store of v count the record keys for which v holds a value; see [Pieces.EachCount]. Call it before
// [OpenPieces]. v must have no TTL. Applications should use stream.Operator.Gauge.
func Count[T any](v *Value[T]) { v.rows.count = &keyCount{} }

// countKeys counts the stored rows of a variable, all of which are in Pebble when the store opens.
func (s *Pieces) countKeys(p *variable) error {
	s.counted = append(s.counted, p)
	if !s.kv.cold {
		return nil
	}
	prefix := p.name + "\x00"
	return s.wb.part.walk(rowKind, prefix, keys.PrefixEnd(prefix), false, func(_, _ []byte) (bool, error) {
		p.count.keys++
		return true, nil
	})
}

// EachCount calls f for each state variable that was passed to [Count], with the number of record keys for which it holds
// a value. Uncommitted changes are included.
func (s *Pieces) EachCount(f func(variable string, keys int64)) {
	for _, p := range s.counted {
		f(p.name, p.count.keys)
	}
}
