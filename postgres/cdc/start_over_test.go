package cdc

import (
	"context"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// fixedProgress has the methods that a source calls.
type fixedProgress struct {
	tablehooks.Progress
	position []byte
	isEmpty  bool
}

func (p fixedProgress) Position(context.Context) ([]byte, error) { return p.position, nil }

func (p fixedProgress) IsEmpty(context.Context) (bool, error) { return p.isEmpty, nil }

func TestHostedSourceStartsOverOnlyWithoutASlotAndWithEmptyTopics(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	p.source.Host(tablehooks.Host{Topics: []string{"t"}, StartOver: "take new topics"})
	check := func(isEmpty bool) error {
		return p.source.CheckProgress(t.Context(), fixedProgress{position: p.position, isEmpty: isEmpty})
	}
	require.NoError(t, check(false))
	p.expect()
	require.NoError(t, check(false))

	p.release()
	p.exec("INSERT INTO t VALUES (1, 1)", "SELECT pg_replication_slot_advance("+quoteLiteral(p.source.slot)+", pg_current_wal_lsn())")
	gap := check(true)
	require.ErrorContains(t, gap, "gap in the log")
	require.True(t, flow.IsPermanent(gap))

	p.exec(regexp.MustCompile(`SELECT [^;]*`).FindString(gap.Error()))
	require.NoError(t, check(true))
	require.ErrorContains(t, check(false), "slot is lost")
	p.expectStop("slot is lost", "take new topics")
}
