package store

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/subkey"
	"github.com/weirstream/weir/internal/store/keys"
)

// Rows that collect records are split into chunks at a flush, when their size is known without extra work. Chunks reach the
// changelog before the row that refers to them, so that no reference dangles after a crash without transactions.
const (
	maxRowBytes = 16 << 10
	chunkBytes  = maxRowBytes / 2 // leaves room for later inserts
)

// A listSplitter is the serde of a Sliding store whose rows are lists.
type listSplitter[V any] interface {
	// Split cuts a list into consecutive chunks of at most limit bytes, or of one element.
	Split(list V, limit int) ([]V, error)
}

// A chunkDetacher is the serde of a Window store whose rows buffer values.
type chunkDetacher[V any] interface {
	// Detach moves the buffered values of row into chunks, which are to be stored under the indexes from first on.
	Detach(row *V, limit int) (chunks []V, first uint32, err error)
}

// shrink splits a large row and returns its new encoding.
func (w *writeback) shrink(commit int64, r *rowBase, encoded []byte) ([]byte, error) {
	changed, err := w.hooks.split(commit, r)
	if err != nil {
		return nil, fmt.Errorf("cannot split the large state value of key %q into chunks: %w", r.key, err)
	}
	if !changed {
		return encoded, nil
	}
	return w.encode(r)
}

func (s *Window[V]) splitRow(commit int64, base *rowBase) (bool, error) {
	r := typedRow[V](base)
	detacher, ok := s.serde.(chunkDetacher[V])
	if !ok {
		return false, nil
	}
	chunks, first, err := detacher.Detach(&r.Value, chunkBytes)
	for i := 0; i < len(chunks) && err == nil; i++ {
		var chunk *Row[V]
		if chunk, _, err = s.Upsert(r.Start, subkey.New(s.Key(r), "", first+uint32(i))); err == nil {
			chunk.Value, chunk.Time = chunks[i], r.Time
			err = s.wb.flush(commit, baseOf(chunk), nil)
		}
	}
	return len(chunks) > 0, err
}

// splitRow continues a list in rows laid out key ‖ time ‖ from ‖ index. Find returns the last of them, so only that one grows.
func (s *Sliding[V]) splitRow(commit int64, base *rowBase) (bool, error) {
	r := typedRow[V](base)
	splitter, ok := s.serde.(listSplitter[V])
	if !ok {
		return false, nil
	}
	chunks, err := splitter.Split(r.Value, chunkBytes)
	if err != nil || len(chunks) < 2 {
		return false, err
	}
	n, index := timeOffset(r.key), uint32(0)
	if len(r.key) == n+continuedKeyBytes {
		index = binary.BigEndian.Uint32([]byte(r.key[n+16:]))
	}
	g := s.keys[r.key[:n]]
	prefix := slices.Clip(keys.AppendTime([]byte(r.key[:n+8]), r.Last))
	r.Value = chunks[0]
	for _, chunk := range chunks[1:] {
		index++
		key := s.rowKeys.Copy(binary.BigEndian.AppendUint32(prefix, index))
		next := &Row[V]{Value: chunk, Headers: r.Headers, Time: r.Time, Start: r.Start, Last: r.Last, key: key}
		s.add(g, search(g.Rows, r.Start, r.Last), next)
		if err := s.wb.flush(commit, baseOf(next), nil); err != nil {
			return false, err
		}
	}
	return true, nil
}

// continuedKeyBytes is the length of time ‖ from ‖ index.
const continuedKeyBytes = 20
