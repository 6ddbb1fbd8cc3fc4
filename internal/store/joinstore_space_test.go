package store

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// A leftJoin drives the store of a left join of orders and payments.
type leftJoin struct {
	*testing.T
	*Join
	changelog *fakeLog
	commit    int64
}

func newLeftJoin(t *testing.T, reach int64) *leftJoin {
	p, err := tempDB(t).Lease(pairs, 0)
	require.NoError(t, err)
	j := &leftJoin{T: t, changelog: &fakeLog{r: rand.New(rand.NewPCG(1, 1))}}
	j.Join, err = OpenJoin(p, j.changelog, Wait{Reach: [2]int64{reach, reach}, Quiet: [2]bool{false, true}}, start)
	require.NoError(t, err)
	return j
}

func (j *leftJoin) order(id, ms int64, size int) {
	j.Select(fmt.Appendf(nil, "%08d", id))
	require.NoError(j.T, j.Add(0, ms, nil, make([]byte, size), nil, false))
}

func (j *leftJoin) pay(id, ms int64) (matches int) {
	j.Select(fmt.Appendf(nil, "%08d", id))
	for j.Seek(0, 0, ms); ; matches++ {
		r, err := j.Next()
		require.NoError(j.T, err)
		if r == nil {
			break
		}
		j.MarkMatched()
	}
	require.NoError(j.T, j.Add(1, ms, nil, make([]byte, 50), nil, false))
	return matches
}

// commitAndWrite commits, and writes all rows but those of the last few commits.
func (j *leftJoin) commitAndWrite(except int64) {
	j.commit++
	require.NoError(j.T, j.Flush(j.commit))
	j.Committed(j.commit, Position{Offset: j.changelog.commit()})
	_, err := j.WriteBehind(j.commit-except, math.MaxInt)
	require.NoError(j.T, err)
}

func joinFileBytes(p *Partition) int64 {
	return p.db.joins.BytesOf(joinLogName(p.prefix, 0)) + p.db.joins.BytesOf(joinLogName(p.prefix, 1))
}

func TestSlowJoinStaysLevelOnDiskAndInMemory(t *testing.T) {
	const days, ordersPerDay = 30, 50
	j := newLeftJoin(t, days)
	var oneWindow, disk, index int64
	for day := range int64(10 * days) {
		for i := range int64(ordersPerDay) {
			j.order(day*ordersPerDay+i, day, 100)
			j.pay((day-i%days)*ordersPerDay+i, day) // copies rows of every age to the last segment
		}
		_, err := j.Close(day, math.MaxInt, func(*JoinRow) error { return nil })
		require.NoError(t, err)
		j.commitAndWrite(0)
		require.NoError(t, j.evictOldest(0))
		require.NoError(t, j.part.db.Checkpoint())
		require.LessOrEqual(t, len(joinFileNames(j.part.db)), 14)
		if day == days {
			oneWindow = joinFileBytes(j.part)
		}
		if day > 3*days {
			disk, index = max(disk, joinFileBytes(j.part)), max(index, j.files.logs[0].Bytes())
		}
	}
	t.Logf("the first window takes %d bytes, later ones up to %d, and their index %d in memory", oneWindow, disk, index)
	require.Less(t, disk, 2*oneWindow)
	require.Less(t, index, oneWindow/2)
}

func TestRowThatIsMatchedBeforeItIsWrittenIsStoredOnce(t *testing.T) {
	const orders, perCommit = 2000, 100
	j := newLeftJoin(t, orders)
	for id := range int64(orders + perCommit) {
		if id < orders {
			j.order(id, id, 200)
		}
		if id >= perCommit {
			require.Equal(t, 1, j.pay(id-perCommit, id))
		}
		if (id+1)%perCommit == 0 {
			j.commitAndWrite(1)
		}
	}
	j.commitAndWrite(0)

	restored, err := j.part.db.Lease(pairs, 1)
	require.NoError(t, err)
	var changes []Change
	for _, r := range j.changelog.records {
		changes = append(changes, r.Change)
	}
	require.NoError(t, restored.Restore(changes, Position{Offset: j.changelog.end}, false))
	t.Logf("%d bytes, and %d after a restore", joinFileBytes(j.part), joinFileBytes(restored))
	require.Less(t, joinFileBytes(j.part), int64(orders*(200+50+2*40)))
	require.Equal(t, joinFileBytes(j.part), joinFileBytes(restored))
}

func TestRecordWithManyMatchesDoesNotLoadThem(t *testing.T) {
	const orders, size = 1000, 10_000
	j := newLeftJoin(t, orders)
	for ms := range int64(orders) {
		j.order(1, ms, size)
	}
	for range 2 { // the second payment finds the flags in the files
		j.commitAndWrite(0)
		_, err := j.Evict(math.MaxInt64)
		require.NoError(t, err)
		require.Equal(t, orders, j.pay(1, orders))
		require.Less(t, j.Bytes(), int64(orders*size/3))
	}
	require.Equal(t, 1, j.Dirty())
}
