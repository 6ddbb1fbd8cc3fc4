package operator

import (
	"errors"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// A joinRowDecoder presents the encoded rows of a join store as rows of other stores are.
type joinRowDecoder[S any] struct {
	store *store.Join
	serde serde.Serde[S]
	row   store.Row[S]
}

// decode returns the row that the store yielded last. The result is valid until the next call.
func (d *joinRowDecoder[S]) decode(r *store.JoinRow) (_ *store.Row[S], err error) {
	if kept, ok := r.Decoded.(*S); ok {
		d.row.Value = *kept
	} else if d.row.Value, err = d.serde.Decode(r.Value); err != nil {
		return nil, d.store.Undecodable(r.Key, err)
	}
	d.row.Start, d.row.Time, d.row.Headers = r.Time, r.Time, d.store.Headers()
	return &d.row, nil
}

// all calls f for every open row in row key order until f returns false.
func (d *joinRowDecoder[S]) all(f func(key string, r *store.Row[S]) bool) error {
	var failed error
	err := d.store.All(func(row *store.JoinRow) bool {
		var r *store.Row[S]
		r, failed = d.decode(row)
		return failed == nil && f(row.Key, r)
	})
	return errors.Join(err, failed)
}
