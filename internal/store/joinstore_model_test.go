package store

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store/joinfiles"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// A joinModel is the expected content of a Join.
type joinModel struct {
	rows      map[string]joinModelRow // by row key
	watermark int64
	closing   bool // a Close pass is unfinished
}

type joinModelRow struct{ value, headers string }

func (m joinModel) clone() joinModel {
	m.rows = maps.Clone(m.rows)
	return m
}

// A joinRun drives a Join and its model through commits, evictions, aborts and restores.
type joinRun struct {
	*testing.T
	r           *rand.Rand
	db          *DB
	wait        Wait
	log         *fakeLog
	s           *Join
	live, saved joinModel
	at          Progress
	commit      int64
	clean       bool
	keys, times int // number of distinct keys, and of timestamps around the watermark
	valueBytes  int
	seen        map[string]int
	limits      joinfiles.Limits
	purges      bool   // the changelog loses the records of closed rows
	onError     func() // if set, may panic to abandon a step that has failed
}

var pairs = Descriptor{Name: "pairs", Kind: JoinKind, Value: "join(string,string)"}

func newJoinRun(t *testing.T, db *DB, seed uint64, seen map[string]int) *joinRun {
	waits := []Wait{
		{Reach: [2]int64{15, 20}, Quiet: [2]bool{true, true}}, {Reach: [2]int64{10, 15}, Grace: 5, Quiet: [2]bool{false, true}},
		{Reach: [2]int64{30, 0}, Grace: 3}, {Reach: [2]int64{40, 40}, Grace: 40},
		{Reach: [2]int64{1 << 50, 1 << 50}, Quiet: [2]bool{true, true}},
	}
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 11))
	return &joinRun{
		T: t, r: r, db: db, wait: waits[seed%5], log: &fakeLog{r: r}, at: Progress{Closed: math.MinInt64}, seen: seen,
		keys: []int{1, 3, 40}[r.IntN(3)], times: []int{2, 60}[r.IntN(2)], valueBytes: []int{4, 4, 6000}[r.IntN(3)],
		saved: joinModel{rows: map[string]joinModelRow{}},
		limits: joinfiles.Limits{
			OpenFiles: 1 + r.IntN(8), SegmentBytes: 500 << r.IntN(6), BacklogBytes: math.MaxInt64, PageEntries: 2 + r.IntN(5),
			HashMask: []uint64{3, math.MaxUint64, math.MaxUint64}[r.IntN(3)], RingBytes: 16 << 10 << (seed % 8),
		},
	}
}

func (j *joinRun) check(err error) {
	if err != nil && j.onError != nil {
		j.onError()
	}
	require.NoError(j, err)
}

func TestJoinStoreAgainstModel(t *testing.T) {
	db, seen := tempDB(t), map[string]int{}
	for seed := *seedFlag; seed < *seedFlag+uint64(tier.Cases(40)); seed++ {
		j := newJoinRun(t, db, seed, seen)
		j.purges, db.joins.Limits = true, j.limits
		j.reopen(true)
		for range 200 {
			j.step()
		}
		if slices.ContainsFunc(joinFileNames(db), func(name string) bool { return strings.HasSuffix(name, ".cache") }) {
			seen["clustered"]++
		}
		j.finish()
	}
	for _, event := range []string{
		"matched in a file", "evicted while closing", "committed while closing", "visited", "large key", "clustered",
	} {
		require.True(t, seen[event] > 0 || tier.CasesAreSet(), "no seed covered the event: %s", event)
	}
}

func (j *joinRun) step() {
	switch n := j.r.IntN(100); {
	case n < 3:
		j.log.abort()
		j.commit++
		j.s.part.Release()
		j.reopen(n == 0)
	case n < 50 && !j.live.closing:
		for range 1 + j.r.IntN(12) {
			j.record()
		}
	case n < 65:
		j.advance(j.r.Int64N(8))
	case n < 68:
		j.clean = false
		j.check(j.s.Flush(j.commit + 1))
	case n < 83:
		j.commitAll()
	case n < 90 && j.clean:
		_, err := j.s.WriteBehind(j.commit-j.r.Int64N(4), j.r.IntN(60))
		j.check(err)
	case n < 98:
		freed, err := j.s.Evict([]int64{100, 70_000, math.MaxInt64}[j.r.IntN(3)])
		j.check(err)
		if freed > 0 && j.live.closing {
			j.seen["evicted while closing"]++
		}
	default:
		j.verify()
	}
}

// reopen restores the committed state, from the local position or from what a purged changelog retains.
func (j *joinRun) reopen(rebuild bool) {
	p, err := j.db.Lease(pairs, 0)
	j.check(err)
	pos, _, err := p.Position()
	j.check(err)
	rebuild = rebuild || pos.Offset < j.log.start
	if rebuild {
		j.check(p.Clear())
		pos.Offset = 0
	}
	var changes []Change
	for _, rec := range j.log.records {
		if rec.offset >= pos.Offset {
			changes = append(changes, rec.Change)
		}
	}
	j.live, j.clean = j.saved.clone(), true
	if rebuild && j.r.IntN(2) == 0 {
		j.restoreToPebble(p, changes)
	} else {
		j.restore(p, changes)
	}
	j.s, err = OpenJoin(p, j.log, j.wait, j.at)
	j.check(err)
	j.verify()
}

// restore replays changes in batches, as a restore or a standby replica does.
func (j *joinRun) restore(p *Partition, changes []Change) {
	if j.r.IntN(2) == 0 {
		j.check(p.PrepareJoin([2]bool{!j.wait.Quiet[0], !j.wait.Quiet[1]}))
	}
	bulk := p.Bulk(false, 1<<20)
	for batch := range slices.Chunk(changes, 1+j.r.IntN(200)) {
		pos := Position{Offset: batch[len(batch)-1].Offset + 1}
		if j.r.IntN(2) == 0 {
			j.check(p.Restore(batch, pos, false))
			continue
		}
		for _, c := range batch {
			bulk.AddAt(c.Offset, []byte(c.Key), c.Value)
		}
		j.check(bulk.Ingest(pos))
	}
	j.check(p.Restore(nil, Position{Offset: j.log.end}, false))
}

// restoreToPebble leaves the rows and their time index as state formats 1 to 3 have them.
func (j *joinRun) restoreToPebble(p *Partition, changes []Change) {
	p.desc.Kind = "key-value"
	j.check(p.Restore(changes, Position{Offset: j.log.end}, false))
	b := p.newBatch()
	for _, c := range changes {
		j.check(b.set(indexKind, sideIndexKey(sideOf(c.Key), joinTime(c.Key), c.Key), nil))
	}
	j.check(b.commit(nil))
	p.desc = pairs
}

// requireRows compares rows with the model. During a Close pass, due rows that need no visit may be present or not.
func (j *joinRun) requireRows(got map[string]joinModelRow) {
	want := maps.Clone(j.live.rows)
	if j.live.closing {
		optional := func(k string, r joinModelRow) bool { return j.isDue(k) && !j.needsVisit(k, r) }
		maps.DeleteFunc(want, optional)
		maps.DeleteFunc(got, optional)
	}
	require.True(j, maps.Equal(want, got), "%d rows, want %d", len(got), len(want))
}

func (j *joinRun) isDue(rowKey string) bool {
	return j.wait.OverAt(sideOf(rowKey), joinTime(rowKey)) <= j.live.watermark
}

func (j *joinRun) needsVisit(rowKey string, r joinModelRow) bool {
	return !j.wait.Quiet[sideOf(rowKey)] && r.value[0]&Matched == 0
}

func (j *joinRun) current(r *JoinRow) joinModelRow {
	return joinModelRow{string(r.Value), printHeaders(j.s.Headers())}
}

func (j *joinRun) verify() {
	got, previous := map[string]joinModelRow{}, ""
	j.check(j.s.All(func(r *JoinRow) bool {
		require.Less(j, previous, j.s.current.rowKey)
		require.LessOrEqual(j, j.s.Deadline(), j.wait.OverAt(r.Side, r.Time))
		previous = j.s.current.rowKey
		got[previous] = j.current(r)
		return true
	}))
	j.requireRows(got)
}

// record looks up one side, marks some of the rows as matched, and adds a row to the other side.
func (j *joinRun) record() {
	j.clean = false
	key, side := strings.Repeat("k", j.r.IntN(j.keys)), j.r.IntN(2)
	ms := j.live.watermark + int64(j.r.IntN(j.times)-j.times/2)
	prefix := string(binary.AppendUvarint(nil, uint64(len(key)))) + key
	j.s.Select([]byte(key))
	lo := ms - j.r.Int64N(30)
	hi := lo + j.r.Int64N(40)
	j.s.Seek(1-side, lo, hi)
	if hi%2 == 0 {
		j.s.cursor.copiedBytes = maxCopiedBytes // as after many matches
	}
	for _, k := range j.rowKeys(prefix, 1-side, lo, hi) {
		require.True(j, j.s.More())
		r, err := j.s.Next()
		j.check(err)
		if r == nil || j.s.current.rowKey != k || j.current(r) != j.live.rows[k] || r.Key != key {
			j.Fatalf("Next returned row %q, want row %q with its value", j.s.current.rowKey, k)
		}
		if j.r.IntN(20) == 0 {
			if !j.s.current.isCached {
				j.seen["matched in a file"]++
			}
			j.s.MarkMatched()
			j.live.rows[k] = joinModelRow{"\x02" + j.live.rows[k].value[1:], j.live.rows[k].headers}
		}
	}
	r, err := j.s.Next()
	j.check(err)
	require.Nil(j, r)
	if j.s.ClosedAt(side, ms) {
		return
	}
	sequence := len(j.rowKeys(prefix, side, ms, ms))
	if sequence > 20 {
		j.seen["large key"]++
	}
	value := binary.AppendUvarint([]byte{byte(j.r.IntN(8) / 7 * Matched)}, j.r.Uint64())
	value, headers := append(value, make([]byte, j.r.IntN(j.valueBytes))...), randomHeaders(j.r)
	j.check(j.s.Add(side, ms, headers, value, "decoded", false))
	rowKey := binary.BigEndian.AppendUint32(keys.AppendTime(append([]byte(prefix), byte(side)), ms), uint32(sequence))
	j.live.rows[string(rowKey)] = joinModelRow{string(value), printHeaders(headers)}
}

func (j *joinRun) rowKeys(prefix string, side int, lo, hi int64) (found []string) {
	for k := range j.live.rows {
		if joinPrefix(k) == prefix && sideOf(k) == side && lo <= joinTime(k) && joinTime(k) <= hi {
			found = append(found, k)
		}
	}
	slices.Sort(found)
	return found
}

// advance starts or resumes a Close pass.
func (j *joinRun) advance(by int64) {
	if j.clean = false; !j.live.closing {
		j.live.watermark += by
	}
	var due []string
	for k, r := range j.live.rows {
		if j.isDue(k) && j.needsVisit(k, r) {
			due = append(due, orderKey(j.wait.due(sideOf(k), joinTime(k)), k))
		}
	}
	slices.Sort(due)
	limit, visits := 1+j.r.IntN(30), 0
	more, err := j.s.Close(j.live.watermark, limit, func(r *JoinRow) error {
		k := due[visits][8:]
		require.Equal(j, k, j.s.current.rowKey)
		require.True(j, j.live.rows[k] == j.current(r))
		delete(j.live.rows, k)
		visits++
		j.seen["visited"]++
		return nil
	})
	j.check(err)
	require.Equal(j, min(limit, len(due)), visits)
	require.True(j, more && visits == limit || !more && visits == len(due))
	if j.live.closing = more; !more {
		maps.DeleteFunc(j.live.rows, func(k string, _ joinModelRow) bool { return j.isDue(k) })
		require.Greater(j, j.s.Deadline(), j.live.watermark)
	}
}

func (j *joinRun) commitAll() {
	j.commit++
	j.check(j.s.Flush(j.commit))
	j.s.Committed(j.commit, Position{Offset: j.log.commit()})
	j.at, j.saved, j.clean = j.s.Progress(), j.live.clone(), true
	if j.live.closing {
		j.seen["committed while closing"]++
	}
	if j.purges {
		j.log.cut(j.s.NeededFrom(j.at.Closed))
	}
}

// finish closes all rows, and checks that nothing remains in memory or on disk.
func (j *joinRun) finish() {
	for j.live.closing || len(j.live.rows) > 0 {
		j.advance(1 << 51)
	}
	j.commitAll()
	_, err := j.s.WriteBehind(j.commit, math.MaxInt)
	j.check(err)
	require.Zero(j, j.s.Bytes())
	require.Zero(j, j.s.Unwritten())
	require.EqualValues(j, math.MaxInt64, j.s.Deadline())
	pos, _, err := j.s.part.Position()
	j.check(err)
	require.Equal(j, j.log.end, pos.Offset)
	for _, kind := range []byte{rowKind, indexKind} {
		last, found, err := j.s.part.last(kind)
		j.check(err)
		require.False(j, found, "key %q remains", last)
	}
	j.check(j.db.Checkpoint())
	require.Empty(j, joinFileNames(j.db))
	require.Zero(j, j.db.joins.Bytes())
	j.s.part.Release()
}
