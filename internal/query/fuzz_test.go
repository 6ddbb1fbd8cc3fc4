package query

import (
	"context"
	"errors"
	"reflect"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/serde"
)

// FuzzSortedCursor follows a cursor through keys that are not stored in their order. Two partitions have the same key.
func FuzzSortedCursor(f *testing.F) {
	partitions := [][]Row{{{Key: []byte("10")}, {Key: []byte("9")}}, {{Key: []byte("-1")}, {Key: []byte("200")}, {Key: []byte("9")}}}
	sorted := []string{"-1", "9", "9", "10", "200"}
	decode := func(key []byte) (any, error) { return strconv.Atoi(string(key)) }
	all := NewKeyOrder(reflect.TypeFor[int](), serde.JSON[int](), decode).Between(nil, nil)
	fuzztest.Decoder(f, func(t *testing.T, cursor []byte) {
		fetch := func(r Request) (Result, error) {
			return Dispatch(t.Context(), Store{Partitions: 2}, r, func(_ context.Context, partition int32, _ Request) (Result, error) {
				return Result{Rows: partitions[partition]}, nil
			})
		}
		if _, err := fetch(Request{Kind: Range, Page: cursor}); err != nil {
			require.ErrorIs(t, err, ErrRejected)
		}
		keys := []string{}
		for isFirst := true; isFirst || cursor != nil; isFirst = false {
			page, err := all.Page(t.Context(), Request{Kind: Range, Page: cursor}, 1, fetch)
			if isFirst && errors.Is(err, ErrRejected) {
				return
			}
			require.NoError(t, err)
			for _, row := range page.Rows {
				keys = append(keys, string(row.Key))
			}
			require.LessOrEqual(t, len(keys), len(sorted))
			cursor = page.Next
		}
		require.Equal(t, sorted[len(sorted)-len(keys):], keys)
	}, []byte("\xff\x019"), []byte("\xff\x01-1"), []byte("\x80\x00\x00\x01"))
}
