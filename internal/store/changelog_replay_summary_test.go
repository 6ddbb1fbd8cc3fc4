package store

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// replayLog brings a partition to the end of the log in one write, as restoration does for a short changelog.
func replayLog(t *testing.T, p *Partition, log *fakeLog, inBulk bool) {
	pos, _, err := p.Position()
	require.NoError(t, err)
	bulk := p.Bulk(false, 1<<20)
	var changes []Change
	for _, rec := range log.records {
		if rec.offset >= pos.Offset {
			changes = append(changes, rec.Change)
			bulk.AddAt(rec.offset, []byte(rec.Key), rec.Value)
		}
	}
	if inBulk {
		require.NoError(t, bulk.Ingest(Position{Offset: log.end}))
	} else {
		require.NoError(t, p.Restore(changes, Position{Offset: log.end}, false))
	}
}

// A seven-day join is reopened every four days. Its changelog must keep all open rows, and few others.
func TestChangelogIsPurgedAcrossRestarts(t *testing.T) {
	const day, week = 48, 7 * 48 // one row per unit of time
	for name, c := range map[string]struct {
		wipe, inBulk, standby bool
		keeps                 int
	}{
		"with local state":           {keeps: 2 * week}, // the unsaved segments get the latest deadline
		"without local state":        {wipe: true, keeps: week + day/4},
		"restored in bulk":           {wipe: true, inBulk: true, keeps: week + day/4},
		"new standby is promoted":    {wipe: true, standby: true, keeps: week + day/4},
		"active and standby swapped": {standby: true, keeps: 2 * week},
	} {
		t.Run(name, func(t *testing.T) {
			log, at := &fakeLog{r: rand.New(rand.NewPCG(1, 1))}, Progress{Closed: math.MinInt64}
			active, standby := lease(t, tempDB(t), JoinKind), lease(t, tempDB(t), JoinKind)
			for now := int64(0); now < 36*day; {
				if c.wipe {
					require.NoError(t, active.Clear())
				}
				if c.standby {
					active, standby = standby, active
				}
				replayLog(t, active, log, c.inBulk)
				active.Release()
				active = lease(t, active.db, JoinKind)
				s, err := OpenJoin(active, log, Wait{Reach: [2]int64{0, week}}, at)
				require.NoError(t, err)
				for range 4 * day {
					now++
					s.Select([]byte("key"))
					require.NoError(t, s.Add(1, now, nil, []byte{0}, nil, false))
					_, err = s.Close(now, math.MaxInt, func(*JoinRow) error { return nil })
					require.NoError(t, err)
					require.NoError(t, s.Flush(now))
					s.Committed(now, Position{Offset: log.commit()})
					_, err = s.WriteBehind(now, math.MaxInt)
					require.NoError(t, err)
					at = s.Progress()
					log.cut(s.NeededFrom(now))
					require.GreaterOrEqual(t, len(log.records), min(int(now), week+1), "an open row was purged")
					require.LessOrEqual(t, len(log.records), c.keeps, "on day %d", now/day)
					if c.standby {
						replayLog(t, standby, log, false)
					}
				}
			}
		})
	}
}

// Restored segments are much longer than those of single commits, and must outlast many merges of those.
func TestMergingKeepsLongSegments(t *testing.T) {
	const restored, length = 200, 1000
	s := segments{from: restored * length}
	for i := range int64(restored) {
		s.list = append(s.list, segment{i * length, i})
	}
	for range restored * length / 2 {
		s.flushed(restored)
		s.committed(s.from + 1)
	}
	require.LessOrEqual(t, len(s.list), maxSegments)
	require.EqualValues(t, 101*length, s.neededFrom(100))
}

func TestReplaySummaryCoversOnlyReplayedOffsets(t *testing.T) {
	var s replaySummary
	s.extend(0, 20, []timedRange{{5, rowTimes{1}}, {15, rowTimes{2}}})
	s.extend(20, 10, nil)
	s.extend(10, 20, []timedRange{{0, rowTimes{3}}}) // its offset is unknown
	require.Equal(t, []timedRange{{5, rowTimes{1}}, {10, rowTimes{3}}}, s.list)
	s.extend(30, 40, nil)
	require.Equal(t, replaySummary{start: 30, end: 40}, s)
}
