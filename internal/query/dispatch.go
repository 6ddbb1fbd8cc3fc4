package query

import (
	"context"
	"encoding/binary"
	"fmt"
)

// PartitionFunc sends a request to one partition.
type PartitionFunc func(ctx context.Context, partition int32, r Request) (Result, error)

// Dispatch selects partitions on behalf of a Router. It sends a request with a key to the key's partition, and a scan
// to each partition in turn, one per page. It calls fetch only on the caller's goroutine.
func Dispatch(ctx context.Context, s Store, r Request, fetch PartitionFunc) (Result, error) {
	return DispatchParallel(ctx, s, r, fetch, 1)
}

// afterEmptyKey is set in the partition number of a cursor that continues after the empty key. A partition number with
// nothing behind it would otherwise stand for the start of that partition.
const afterEmptyKey = 1 << 31

// DispatchParallel is like Dispatch, but makes up to parallelism concurrent calls to fetch when it searches for a key.
func DispatchParallel(ctx context.Context, s Store, r Request, fetch PartitionFunc, parallelism int) (Result, error) {
	if r.Kind == Get || r.Kind == Windows || r.Kind == Versions || r.Kind == Entries {
		return lookUp(ctx, s, r, fetch, parallelism)
	}
	var head uint32
	if len(r.Page) > 0 {
		if len(r.Page) < 4 || int32(binary.BigEndian.Uint32(r.Page)&^afterEmptyKey) >= s.Partitions {
			return Result{}, errInvalidCursor(s.Name)
		}
		head, r.Page = binary.BigEndian.Uint32(r.Page), r.Page[4:]
	}
	if len(r.Page) == 0 && head&afterEmptyKey == 0 {
		r.Page = nil
	}
	partition := head &^ afterEmptyKey
	a, err := fetch(ctx, int32(partition), r)
	if err != nil {
		return a, err
	}
	switch {
	case len(a.Next) > 0:
		a.Next = append(binary.BigEndian.AppendUint32(nil, partition), a.Next...)
	case a.Next != nil:
		a.Next = binary.BigEndian.AppendUint32(nil, partition|afterEmptyKey)
	case int32(partition)+1 < s.Partitions:
		a.Next = binary.BigEndian.AppendUint32(nil, partition+1)
	}
	return a, nil
}

func errInvalidCursor(store string) error {
	return fmt.Errorf("store %s: invalid page cursor: %w", store, ErrRejected)
}
