// Package stalekeys finds the keys that have a row in one sequence of records, and no record at all in another. Its memory does not grow
// with their number.
package stalekeys

import (
	"cmp"
	"context"
	"iter"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// DefaultLimit is the default of Finder.Limit.
	DefaultLimit = 8 << 20
	// KeyOverhead is the number of bytes that a key in memory takes beyond its length.
	KeyOverhead = 48
)

// A Finder holds the settings of a search. The zero value is ready for use.
type Finder struct {
	Dir    string                 // for temporary files; the system's temporary directory if this is empty or unusable
	Limit  int                    // bytes of keys that are kept in memory
	HasRow func(*kgo.Record) bool // whether a record leaves its key with a row; by default, unless it is a tombstone
}

// Find calls visit for each key whose last record in rows has a row, and that does not occur in current. It reads them in this order, and
// ignores records without a key.
func (f Finder) Find(ctx context.Context, rows, current iter.Seq2[*kgo.Record, error], visit func(key string) error) error {
	stale := newKeySet(f.Dir, cmp.Or(f.Limit, DefaultLimit))
	defer stale.close()
	apply := func(records iter.Seq2[*kgo.Record, error], isStale func(*kgo.Record) bool) error {
		for r, err := range records {
			if err == nil && r.Key != nil {
				err = stale.set(r.Key, isStale(r))
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	if err := apply(rows, func(r *kgo.Record) bool { return r.Value != nil && (f.HasRow == nil || f.HasRow(r)) }); err != nil {
		return err
	}
	if err := apply(current, func(*kgo.Record) bool { return false }); err != nil {
		return err
	}
	return stale.each(ctx, visit)
}
