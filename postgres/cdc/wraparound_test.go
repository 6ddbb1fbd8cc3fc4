package cdc

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
)

func TestInterruptedCopyAfterAWraparoundWaitsOnlyIfItWouldRepeatRows(t *testing.T) {
	server := pgtest.Start(t, "wal_level=logical")
	require.NoError(t, server.Stop())
	resetWAL, err := pgtest.Program("pg_resetwal")
	require.NoError(t, err)
	out, err := server.Command(resetWAL, "--epoch=1", filepath.Join(server.Host(), "data")).CombinedOutput()
	require.NoError(t, err, string(out))
	require.NoError(t, server.Restart())
	interrupted := func() *pipeline {
		p := captureTablesOn(t, server, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1), (2), (3)", publishT).with(keyless)
		p.source.batchRecords = 1
		p.untilRecords(1)
		p.crash()
		return p
	}

	p := interrupted()
	p.expectWarning("was interrupted")
	require.Len(t, p.take(), 3)

	p = interrupted()
	p.exec("INSERT INTO t VALUES (4)")
	p.expectProblem("would repeat new rows")
	require.Len(t, p.take(), 1)
	mapToNewTopic(p)
	p.expect(`new snapshot  {"n":1}`, `new snapshot  {"n":2}`, `new snapshot  {"n":3}`, `new snapshot  {"n":4}`)
}
