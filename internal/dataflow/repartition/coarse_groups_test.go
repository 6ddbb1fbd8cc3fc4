package repartition

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
)

func TestCoarseReportTellsAReaderTheSame(t *testing.T) {
	type view struct {
		watermark int64
		holder    int32
		awaited   Rank
	}
	read := func(entries []Progress) view {
		writers := newWriters(int32(len(entries)))
		lanes := NewLanes(nil, "t", 0, writers, Start)
		require.NoError(t, writers.Apply(report(0, entries...)))
		awaited, _ := lanes.Next(0, true)
		return view{writers.Watermark(), writers.watermarks.lowest(writers.rows), awaited}
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		writers, idleShare := int32(1)<<rng.IntN(11), rng.IntN(3)
		var exact []Progress
		for w := range writers {
			p := Unordered(eventtime.Progress{Task: w, Tasks: writers, Watermark: rng.Int64N(1e12), Idle: rng.IntN(2) < idleShare})
			if !p.Idle && rng.IntN(2) == 0 {
				p.Order, p.CaughtUp = rng.Int64N(1e12), false
			}
			exact = append(exact, p)
		}
		coarse := Coarsen(exact)
		for i, p := range coarse {
			require.True(t, p.Watermark <= exact[i].Watermark && p.Order <= exact[i].Order, "a writer promises more than it can keep")
		}
		require.Equal(t, read(exact), read(coarse))
		require.Less(t, len(ProgressRecord{Writers: coarse}.Append(nil)), 130+3*int(writers)/8)
	}
}
