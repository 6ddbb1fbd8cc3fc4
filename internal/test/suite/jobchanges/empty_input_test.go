package jobchanges

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestNewTableMissesNothingOfAnInputThatASavepointHasNotRead(t *testing.T) {
	rows := stream.NewTopic("rows", serde.String, serde.String)
	was, is := stream.New("app"), stream.New("app")
	was.Stream(rows).To(stream.NewTopic("copy", serde.String, serde.String))
	is.Table(rows).Queried()
	before, err := hooks.PlanOf(was, "")
	require.NoError(t, err)
	after, err := hooks.PlanOf(is, "")
	require.NoError(t, err)
	compare := func(isSavepoint bool, offset int64) error {
		facts := releasecheck.Facts{Savepoint: isSavepoint, Positions: []checkpoint.Offset{{Topic: rows.Name, Offset: offset}}}
		return releasecheck.Compare(after, []int32{1}, inventory.New(before, []int32{1}, nil), facts).Err()
	}
	require.NoError(t, compare(true, 0))
	require.ErrorContains(t, compare(true, 1), "store rows")
	require.ErrorContains(t, compare(false, 0), "store rows", "the deployed release may still read some")
}
