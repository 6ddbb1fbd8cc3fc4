package operator

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/subkey"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// The prefixes of an encoded step of cumulative windows whose buffered values do not fit into one row.
const (
	stepWithChunks = 2 // followed by the number of chunks as four bytes
	stepChunk      = 3
)

// Split cuts a list into chunks of at most limit bytes, or of one value. Stores call it for large rows.
func (s listSerde[V]) Split(list []V, limit int) (chunks [][]V, err error) {
	var encoded []byte
	from, size := 0, 0
	for i, v := range list {
		if encoded, err = appendSized(encoded[:0], s.of, v); err != nil {
			return nil, err
		}
		if size += len(encoded); size > limit && i > from {
			chunks, from, size = append(chunks, slices.Clone(list[from:i])), i, len(encoded)
		}
	}
	return append(chunks, slices.Clone(list[from:])), nil
}

// Detach moves the buffered values of a step into chunks. The window store calls it for large rows.
func (s unfoldedSerde[V, A]) Detach(p *unfolded[V, A], limit int) (chunks []unfolded[V, A], first uint32, err error) {
	if p.isChunk || len(p.values) == 0 {
		return nil, 0, nil
	}
	lists, err := s.values.Split(p.values, limit)
	if err != nil {
		return nil, 0, err
	}
	for _, values := range lists {
		chunks = append(chunks, unfolded[V, A]{values: values, isChunk: true})
	}
	first = p.chunks
	p.values, p.chunks = nil, first+uint32(len(chunks))
	return chunks, first, nil
}

// loadChunks returns the step in r with all of its buffered values. The chunks stay in the store until the step closes.
func loadChunks[V, A any](store *store.Window[unfolded[V, A]], r *store.Row[unfolded[V, A]]) (unfolded[V, A], error) {
	p := r.Value
	if p.chunks == 0 {
		return p, nil
	}
	var values []V
	for i := range p.chunks {
		chunk, err := store.Get(r.Start, subkey.New(store.Key(r), "", i))
		if err != nil {
			return p, err
		}
		if chunk == nil {
			return p, fmt.Errorf("cumulative window of key %q: chunk %d of %d is missing from the changelog"+remedy.List(
				`if you have a savepoint, run "streamrun restore" with it`,
				`otherwise reset the application with "streamrun reset", which deletes all its state`,
			), store.Key(r), i+1, p.chunks)
		}
		values = append(values, chunk.Value.values...)
	}
	p.values, p.chunks = append(values, p.values...), 0
	return p, nil
}

// loaded returns the step in r, ready to be folded.
func (op *cumulative[K, V, P, A]) loaded(r *store.Row[P]) (P, error) {
	if op.funcs.load == nil {
		return r.Value, nil
	}
	return op.funcs.load(op.store, r)
}

func (op *cumulative[K, V, P, A]) isChunk(key string) bool {
	return op.funcs.load != nil && subkey.Is(key)
}

// rejectReserved applies the error policy to a record whose key could collide with a subkey, and reports whether it did.
func rejectReserved(c *flow.Context, p *flow.Policy, node int32, key []byte) bool {
	if !subkey.IsReserved(key) {
		return false
	}
	c.Reject(p, node, flow.Failed, subkey.ErrReserved, 1)
	return true
}
