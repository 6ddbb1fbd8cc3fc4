package task_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

func TestC24_JoinsWaitForASlowTable(t *testing.T) {
	top := stream.New("app")
	top.Stream(left).LeftJoinTable(top.Table(right), func(s string, row *string) string {
		if row == nil {
			return s + "+nothing"
		}
		return s + "+" + *row
	}).To(out)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	tk.Add("right", nil, 1) // one record exists but has not been fetched
	tk.Add("left", []*kgo.Record{rec("left", 0, 2)}, 1)
	run(t, tk)
	require.Empty(t, f.values("out"))
	tk.Add("right", []*kgo.Record{rec("right", 0, 1)}, 1)
	run(t, tk)
	require.Equal(t, []string{"left-0+right-0"}, f.values("out"))

	f = newFixture(t, top, 1)
	tk = f.open(0, 0)
	tk.Add("right", nil, 0) // the partition is empty
	tk.Add("left", []*kgo.Record{rec("left", 0, 2)}, 1)
	run(t, tk)
	require.Equal(t, []string{"left-0+nothing"}, f.values("out"), "an empty table must not block the join")
}
