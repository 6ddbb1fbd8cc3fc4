package streamtest_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// pageSizes lists a table with some rows, and returns the number of rows on each page.
func pageSizes(t *testing.T, rows, rowBytes int) (sizes []int) {
	synctest.Test(t, func(t *testing.T) { // its clock stands still, so no page ends at the limit on time
		in, top := stream.NewTopic("in", serde.Int64, serde.String), stream.New("app")
		top.Stream(in).ToTable("rows").Queried()
		d := streamtest.New(t, top, streamtest.Partitions(1))
		d.Backlog(func() {
			for i := range rows {
				d.Send(in, int64(i), strings.Repeat(".", rowBytes), time.Now())
			}
		})
		for cursor := ""; ; {
			var page struct {
				Rows []struct{}
				Next string
			}
			w := httptest.NewRecorder()
			d.App().QueryHandler().ServeHTTP(w, httptest.NewRequest("GET", "/stores/rows/rows?limit=1000"+cursor, nil))
			require.NoError(t, json.Unmarshal(w.Body.Bytes(), &page))
			require.NotEmpty(t, page.Rows, "%.300s", w.Body)
			if sizes, cursor = append(sizes, len(page.Rows)), fmt.Sprint("&page=", page.Next); page.Next == "" {
				return
			}
		}
	})
	return sizes
}

func TestLimitsOfAPage(t *testing.T) {
	const rowBytes = 512 << 10
	require.Equal(t, []int{1000}, pageSizes(t, 1000, 1))
	require.Equal(t, []int{1000, 1}, pageSizes(t, 1001, 1))
	require.Equal(t, []int{8}, pageSizes(t, 8, rowBytes))
	require.Equal(t, []int{8, 1}, pageSizes(t, 9, rowBytes))
}
