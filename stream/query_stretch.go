package stream

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/weirstream/weir/internal/query"
)

// A stretch is a part of a store or a map, or why there is none.
type stretch struct {
	keys query.KeyRange
	err  error
}

// storedOrder is all rows or entries, in the order of their bytes.
var storedOrder = stretch{keys: query.ByteRange(nil, nil)}

// only is the entry of one key.
func (s Store[K, V]) only(key K) stretch {
	if s.wrong != nil { // a serde may be lacking
		return stretch{}
	}
	k, err := s.key.Append([]byte{}, key)
	return stretch{query.ByteRange(k, append(k[:len(k):len(k)], 0)), err}
}

// between are the rows or entries from one key on, and before another.
func (s Store[K, V]) between(from, to K) stretch {
	if s.wrong != nil {
		return stretch{}
	}
	order := keyOrderOf(s.key)
	if order.NeedsDecoding() { // the serde need not be able to encode the bounds: JSON has no infinity
		return stretch{keys: order.Between(from, to)}
	}
	lo, err := s.key.Append([]byte{}, from)
	hi, herr := s.key.Append([]byte{}, to)
	keys, rerr := order.BetweenEncoded(lo, hi)
	return stretch{keys, errors.Join(err, herr, rerr)}
}

// unbounded is all entries, in the order that between has.
func (s Store[K, V]) unbounded() stretch {
	if s.wrong != nil {
		return stretch{}
	}
	keys, err := keyOrderOf(s.key).BetweenEncoded(nil, nil)
	return stretch{keys, err}
}

// stretches asks for part of a store or a map, page after page.
func (s Store[K, V]) stretches(ctx context.Context, r query.Request, part stretch) iter.Seq2[Record[K, V], error] {
	switch {
	case s.wrong != nil:
		return s.fails(s.invalid())
	case part.err != nil:
		return s.fails(s.failed(fmt.Errorf("cannot encode the keys: %w", part.err)))
	}
	return func(yield func(Record[K, V], error) bool) {
		for from, err := range s.pages(ctx, r, part.keys) {
			var rec Record[K, V]
			if err == nil {
				rec, err = s.record(from)
			}
			if !yield(rec, err) || err != nil {
				return
			}
		}
	}
}
