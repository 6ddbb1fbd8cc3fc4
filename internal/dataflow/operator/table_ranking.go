package operator

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// State variables of a ranking that savepoints know.
const (
	RankedRows = "rows"   // the rows of the table
	FailedRows = "failed" // the hashes of the rows that have no rank
)

// A RankingSpec configures the operator that finds the first rows of each group of a table.
type RankingSpec[K, V any] struct {
	Spec[K, Change[V], V]
	Count int
	// Rank calls the user's functions. Its results sort bytewise, and none is a prefix of another.
	Rank func(V) []byte
	TTL  time.Duration
	Next flow.Push[K, []V] // receives the first rows of a group whenever they may have changed, or a tombstone
}

// ranking keeps all rows of each group in rank order, because any of them can become one of the first when others leave.
//
// A change does not have the key of its row, so a row is identified by its rank and its value. Ranks need not be unique: even with
// unique IDs, one row can take over an ID before the change that frees it has arrived from another partition. Rows of one rank therefore
// differ in a slot number at the end of their entry. Nearly all have slot 0, which is found without a scan.
//
// result lists the entries of a group's first Count rows, or of all if it has fewer, and is updated with each change. Scanning for them
// instead would pass the tombstone of every earlier score of a rising row. Only a row that moves up into a vacancy is found by a scan.
//
// A row for which Rank fails is counted in failed, by the hash of its value, until it changes. That tells a redriven change whether its
// row is still current, and a retraction that there is nothing to remove.
type ranking[K, V any] struct {
	RankingSpec[K, V]
	rankingState[V]
	values  valueComparer[V]
	call    Call
	out     Output[[]V]
	expires bool // the rows have a TTL
	warned  bool
}

// rankingState holds the state variables of a ranking.
type rankingState[V any] struct {
	rows   *store.Map[[]byte, V] // by rank ‖ slot
	result *store.Value[rankingResult]
	failed *store.Map[[]byte, int64]
}

const slotBytes = 8

// A rankedChange is a change with the ranks of its rows. A rank is nil if there is no such row, or if Rank has failed.
type rankedChange[V any] struct {
	Change[V]
	oldRank, newRank []byte
}

func (s *rankingState[V]) declare(value serde.Serde[V], ttl time.Duration) []store.Declared {
	s.rows = store.NewMap[[]byte](RankedRows, serde.Bytes, value, ttl)
	s.result = store.NewValue[rankingResult]("result", rankingResultSerde{}, ttl)
	s.failed = store.NewMap[[]byte, int64](FailedRows, serde.Bytes, serde.Int64, ttl)
	return []store.Declared{s.rows, s.result, s.failed}
}

// DescribeRanking completes the description of the operator's store.
func DescribeRanking[V any](d *store.Descriptor, value serde.Serde[V], ttl time.Duration) {
	d.Value, d.Pieces = "", map[string]store.Piece{}
	for _, variable := range new(rankingState[V]).declare(value, ttl) {
		name, piece := store.Name(variable)
		d.Pieces[name] = piece
	}
}

// Ranking creates a task's operator for Top or Bottom.
func Ranking[K, V any](t *flow.Env, s RankingSpec[K, V]) (flow.Push[K, Change[V]], error) {
	op := &ranking[K, V]{RankingSpec: s, values: valueComparer[V]{serde: s.Value}, expires: s.TTL > 0}
	// The user's functions run before the processor, so that their failure does not roll back the removal of the old row.
	apply, err := OpenProcessor(t, Processor{
		Node: s.Node, Policy: stopPolicy, Descriptor: s.Descriptor, Delay: s.Delay, Call: &op.call, Keyed: true,
		Variables: op.declare(s.Value, s.TTL),
	}, ProcessorFuncs[K, rankedChange[V], []V]{Key: s.Key, Process: op.apply, Output: &op.out, Next: s.Next})
	rank := onCopy(s.Rank, deepcopy.For[V]())
	return func(c *flow.Context, k K, ch Change[V]) {
		ranked := rankedChange[V]{Change: ch}
		if ch.New.Present {
			ranked.newRank, _ = call(c, s.Policy, s.Node, rank, ch.New.Value)
		}
		if ch.Old.Present && c.Err == nil {
			ranked.oldRank, _ = reevaluate(c, s.Policy, s.Node, rank, ch.Old.Value)
		}
		if c.Err == nil {
			apply(c, k, ranked)
		}
	}, err
}

// apply updates the rows of the current group, and emits its first rows if they may have changed.
func (op *ranking[K, V]) apply(c *flow.Context, _ K, ch rankedChange[V]) error {
	var removed, added []byte
	redriven := c.Route() != nil
	switch {
	case !redriven:
		if ch.Old.Present {
			removed = op.remove(c, ch.oldRank, ch.Old.Value)
		}
		if ch.newRank != nil {
			added = op.add(ch.newRank, ch.New.Value)
		} else if ch.New.Present {
			op.countFailed(ch.New.Value, 1)
		}
	// The first attempt has removed the old row, and has added the new one unless Rank failed.
	case ch.newRank != nil && op.countFailed(ch.New.Value, -1):
		added = op.add(ch.newRank, ch.New.Value)
	case ch.newRank != nil && !c.Route().Applied[int(op.Node)]:
		c.Drop(op.Node, flow.Older)
	}
	var result rankingResult
	if stored := store.Borrow(op.result); stored != nil {
		result = *stored
	}
	isFull := len(result.entries) == op.Count
	matters := func(entry []byte) bool {
		return entry != nil && (!isFull || string(entry) <= result.entries[op.Count-1])
	}
	// With a TTL, any change is an occasion to drop expired rows, and must keep the result for as long as its own row.
	if redriven || op.expires || matters(removed) || matters(added) {
		if len(result.entries) == 0 || c.Time > result.time {
			result.time = c.Time
		}
		op.emit(rankingResult{result.time, op.updated(result.entries, removed, added)})
	}
	return nil
}

func entryAt(rank []byte, slot uint64) []byte {
	return binary.BigEndian.AppendUint64(slices.Clip(rank), slot)
}

// add stores a row and returns its entry.
func (op *ranking[K, V]) add(rank []byte, v V) []byte {
	entry := entryAt(rank, 0)
	if _, taken := op.rows.Get(entry); taken {
		for highest := range op.rows.Range().Prefix(rank).Backward().All() {
			entry = entryAt(rank, binary.BigEndian.Uint64(highest[len(highest)-slotBytes:])+1)
			break
		}
	}
	op.rows.Put(entry, v)
	return entry
}

// remove deletes a row and returns its entry, or nil if it had none.
func (op *ranking[K, V]) remove(c *flow.Context, rank []byte, v V) (entry []byte) {
	if rank == nil {
		if !op.countFailed(v, -1) {
			op.reportMissing(c)
		}
		return nil
	}
	entry = entryAt(rank, 0)
	if stored, ok := op.rows.Get(entry); !ok || !op.equal(stored, v) {
		if op.countFailed(v, -1) { // the user's function has been fixed since
			return nil
		}
		entry = op.find(rank, v)
	}
	if entry == nil {
		op.reportMissing(c)
		return nil
	}
	op.rows.Delete(entry)
	return entry
}

// find returns the entry of a row with the rank and the value. If only the rank matches, as after a field was added to the rows, it
// returns one of those.
func (op *ranking[K, V]) find(rank []byte, v V) (entry []byte) {
	for candidate, stored := range op.rows.Range().Prefix(rank).Backward().All() {
		if entry = candidate; op.equal(stored, v) {
			break
		}
	}
	return entry
}

func (op *ranking[K, V]) equal(a, b V) bool {
	same, err := op.values.equal(a, b)
	if err != nil {
		op.call.Fail(err)
	}
	return same
}

// countFailed adds delta to the number of failed rows with the value v. It reports false, and does nothing, if that would be negative.
func (op *ranking[K, V]) countFailed(v V, delta int64) bool {
	encoded, err := op.Value.Append(nil, v)
	if err != nil {
		op.call.Fail(err)
		return false
	}
	hash := sha256.Sum256(encoded)
	n, _ := op.failed.Get(hash[:16])
	if n += delta; n > 0 {
		op.failed.Put(hash[:16], n)
	} else if n == 0 {
		op.failed.Delete(hash[:16])
	}
	return n >= 0
}

func (op *ranking[K, V]) reportMissing(c *flow.Context) {
	if c.Drop(op.Node, flow.Unmatched); !op.warned {
		op.warned = true
		c.Env.Log.Warn("the previous value of a table row was not found in the ranking under its score and ID, "+
			"so it may stay among the top results; if you have changed the score or ID function, declare top.Backfill for the result table and "+
			"run \"streamrun deploy\"",
			"operator", c.Env.Names[op.Node], "record", c.Where())
	}
}

// updated returns the entries of the result after a change, given those before it. removed and added may be nil.
func (op *ranking[K, V]) updated(before []string, removed, added []byte) []string {
	entries := slices.DeleteFunc(slices.Clone(before), func(entry string) bool { return entry == string(removed) })
	isFull := len(before) == op.Count
	if added != nil && (!isFull || string(added) <= before[op.Count-1]) {
		if at, listed := slices.BinarySearch(entries, string(added)); !listed { // it is listed if it replaces an expired row
			entries = slices.Insert(entries, at, string(added))
		}
	}
	if !isFull || len(entries) >= op.Count {
		return entries[:min(len(entries), op.Count)]
	}
	candidates := op.rows.Range().After([]byte(before[op.Count-1]))
	if added != nil {
		candidates = candidates.Through(added)
	}
	return op.fill(entries, candidates)
}

// fill appends candidates to entries until the result is complete.
func (op *ranking[K, V]) fill(entries []string, candidates store.MapRange[[]byte, V]) []string {
	for entry := range candidates.All() {
		if entries = append(entries, string(entry)); len(entries) == op.Count {
			break
		}
	}
	return entries
}

// emit stores the result of the current group and emits its rows.
func (op *ranking[K, V]) emit(result rankingResult) {
	rows, complete := op.rowsAt(result.entries)
	if !complete { // rows have expired
		result.entries = op.fill(nil, op.rows.Range())
		rows, _ = op.rowsAt(result.entries)
	}
	if len(rows) == 0 {
		op.result.Clear()
	} else {
		store.Adopt(op.result, result)
	}
	op.call.Time = result.time
	Send(&op.call, &op.out, rows, len(rows) == 0)
}

func (op *ranking[K, V]) rowsAt(entries []string) (rows []V, complete bool) {
	rows = slices.Grow(rows, len(entries))
	for _, entry := range entries {
		v, ok := op.rows.Get(flow.View(entry))
		if !ok {
			return nil, false
		}
		rows = append(rows, v)
	}
	return rows, true
}
