package query

import (
	"reflect"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

func TestLimitsOfASortedPage(t *testing.T) {
	order := NewKeyOrder(reflect.TypeFor[int](), serde.JSON[int](), func(key []byte) (any, error) { return strconv.Atoi(string(key)) })
	const half = 8 << 20
	for _, c := range []struct{ rows, rowBytes, want int }{
		{100_000, 100, 100_000}, {100_001, 100, 100_000}, {3, half - 1000, 3}, {3, half, 2}, // the row that reaches the limit is the last
	} {
		value := make([]byte, c.rowBytes-store.Selected{}.Size())
		var all Result
		for i := range c.rows {
			all.Rows = append(all.Rows, Row{Key: []byte(strconv.Itoa(c.rows - i)), Value: value})
		}
		page, err := order.Between(nil, nil).Page(t.Context(), Request{}, MaxSortedRows, func(Request) (Result, error) { return all, nil })
		require.NoError(t, err)
		require.Equal(t, c.want, len(page.Rows))
		require.Equal(t, strconv.Itoa(c.want), string(page.Rows[c.want-1].Key))
		require.Equal(t, c.want < c.rows, page.Next != nil)
	}
}
