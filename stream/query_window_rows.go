package stream

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/window"
)

// windowRows maps the keys of a ByWindow table, whose type is K, to the rows of the window store that holds them.
type windowRows[K any] struct {
	store *graph.Node
	split func(K) (key []byte, w window.Span, err error)
	join  func(key []byte, w window.Span) (K, error)
}

func windowRowsOf[K any](top *Topology, store *graph.Node) *windowRows[window.Key[K]] {
	return &windowRows[window.Key[K]]{
		store: store,
		split: func(k window.Key[K]) ([]byte, window.Span, error) {
			keys, _ := serdeOf[K](top) // already validated for the store
			key, err := keys.Append([]byte{}, k.Key)
			return key, k.Span, err
		},
		join: func(key []byte, w window.Span) (window.Key[K], error) {
			keys, _ := serdeOf[K](top)
			k, err := keys.Decode(key)
			return window.Key[K]{Key: k, Span: w}, err
		},
	}
}

var errWindowRange = errors.New("the rows of a ByWindow table are stored by window, so Range does not apply; use Get or All")

func (s Store[K, V]) getWindowRow(ctx context.Context, key K) (r Record[K, V], ok bool, err error) {
	if s.err != nil {
		return r, false, s.invalid()
	}
	k, w, err := s.windowRows.split(key)
	if err != nil {
		return r, false, s.wrapError(fmt.Errorf("cannot encode the key: %w", err))
	}
	for row, err := range s.rows(ctx, query.Request{Kind: query.Windows, Key: k, Start: w.StartMs(), End: w.StartMs() + 1}) {
		if err != nil || row.Window == w { // a session that merely overlaps w is another row
			return row, err == nil, err
		}
	}
	return r, false, nil
}
