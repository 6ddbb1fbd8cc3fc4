package query

import (
	"context"
	"encoding/binary"
	"fmt"
)

// An AskFunc sends a request to one partition.
type AskFunc func(ctx context.Context, partition int32, r Request) (Answer, error)

// Sweep answers a request for a Router: it finds the partition of the request's key, or goes through all in turn, one
// for each page, and asks them by ask. It calls ask on the caller's goroutine only.
func Sweep(ctx context.Context, s Store, r Request, ask AskFunc) (Answer, error) {
	return SweepParallel(ctx, s, r, ask, 1)
}

// afterEmptyKey is set in the partition number of a cursor that continues after the empty key. A partition number with
// nothing behind it would otherwise stand for the start of that partition.
const afterEmptyKey = 1 << 31

// SweepParallel is Sweep with up to parallelism concurrent calls of ask while it searches for a key.
func SweepParallel(ctx context.Context, s Store, r Request, ask AskFunc, parallelism int) (Answer, error) {
	if r.Kind == Get || r.Kind == Windows || r.Kind == Versions || r.Kind == Entries {
		return lookUp(ctx, s, r, ask, parallelism)
	}
	var head uint32
	if len(r.Page) > 0 {
		if len(r.Page) < 4 || int32(binary.BigEndian.Uint32(r.Page)&^afterEmptyKey) >= s.Partitions {
			return Answer{}, errInvalidCursor(s.Name)
		}
		head, r.Page = binary.BigEndian.Uint32(r.Page), r.Page[4:]
	}
	if len(r.Page) == 0 && head&afterEmptyKey == 0 {
		r.Page = nil
	}
	partition := head &^ afterEmptyKey
	a, err := ask(ctx, int32(partition), r)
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
	return fmt.Errorf("store %s: the page is none that it has returned: %w", store, ErrRefused)
}
