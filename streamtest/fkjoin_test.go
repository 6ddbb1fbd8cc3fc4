package streamtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// commitEachStepVariants all commit after every step, because table output depends on commit timing.
var commitEachStepVariants = map[string][]streamtest.Option{
	"plain":                   nil,
	"crash":                   {streamtest.CrashEvery(1)},
	"crash and lose the disk": {streamtest.CrashEvery(1), streamtest.Wipe},
	"no cache":                {streamtest.Cache(0)},
	"no cache and crash":      {streamtest.Cache(0), streamtest.CrashEvery(1), streamtest.Seed(2)},
	"three partitions":        {streamtest.Partitions(3), streamtest.Workers(2)},
}

// runStepVariants runs test once for each of commitEachStepVariants.
func runStepVariants(t *testing.T, top func() *stream.Topology, test func(t *testing.T, d *streamtest.Driver)) {
	for name, opts := range commitEachStepVariants {
		t.Run(name, func(t *testing.T) { test(t, streamtest.New(t, top(), opts...)) })
	}
}

func remove(d *streamtest.Driver, t stream.Topic[string, int64], k string, ms int64) {
	d.SendRecord(t, stream.Record[string, int64]{Key: k, Deleted: true, Time: at(ms)})
}

func TestC38_ForeignKeyOfAMissingRow(t *testing.T) {
	runStepVariants(t, topologies["join-foreign"], func(t *testing.T, d *streamtest.Driver) {
		d.Send(other, "1", 100, at(0))
		d.Send(in, "k", 1, at(1))
		d.Send(in, "k", 2, at(2))
		require.Equal(t, []string{"k=1+100 @1", "k deleted @2"}, pairs(d), "exactly one tombstone")
		d.Send(other, "2", 200, at(3))
		d.Send(other, "1", 101, at(4))
		require.Equal(t, []string{"k=2+200 @3"}, pairs(d), "k is no longer subscribed to row 1")
	})
}

func TestC39_OneTombstoneAndNoStrayNulls(t *testing.T) {
	runStepVariants(t, topologies["left-join-foreign"], func(t *testing.T, d *streamtest.Driver) {
		d.Send(other, "1", 100, at(0))
		d.Send(in, "k", 1, at(1))
		remove(d, in, "k", 2)
		d.Send(in, "j", 9, at(3)) // has no foreign key
		d.Send(in, "j", 9, at(4))
		require.Equal(t, []string{"k=1+100 @1", "k deleted @2", "j=9+- @3"}, pairs(d))
	})
	runStepVariants(t, topologies["join-foreign"], func(t *testing.T, d *streamtest.Driver) {
		d.Send(other, "1", 100, at(0))
		d.Send(in, "j", 9, at(1))
		d.Send(in, "k", 1, at(2))
		d.Send(in, "k", 9, at(3))
		remove(d, in, "k", 4)
		require.Equal(t, []string{"k=1+100 @2", "k deleted @3"}, pairs(d))
	})
}

func TestC41_SharedRightRowDeletedAndReinserted(t *testing.T) {
	runStepVariants(t, topologies["join-foreign"], func(t *testing.T, d *streamtest.Driver) {
		d.Send(other, "0", 100, at(0))
		d.Send(in, "1", 0, at(1))
		d.Send(in, "10", 10, at(2))
		require.Equal(t, []string{"1=0+100 @1", "10=10+100 @2"}, pairs(d))
		remove(d, other, "0", 3)
		require.ElementsMatch(t, []string{"1 deleted @3", "10 deleted @3"}, pairs(d))
		d.Send(other, "0", 200, at(4))
		require.ElementsMatch(t, []string{"1=0+200 @4", "10=10+200 @4"}, pairs(d))
		remove(d, in, "1", 5)
		require.Equal(t, []string{"1 deleted @5"}, pairs(d))
	})
}
