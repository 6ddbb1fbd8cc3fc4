package store

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/internal/store/rowcodec"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
)

var seedFlag = flag.Uint64("seed", 1, "first seed of the randomized store tests")

// A harness drives one store through commits, aborts, crashes and restores.
type harness struct {
	seed  uint64
	r     *rand.Rand
	fs    *vfs.MemFS
	db    *DB
	part  *Partition
	log   *fakeLog
	s     subject
	trace []string

	compacts bool // the changelog is compacted now and then
	commits  int64
	at       Progress // as of the last commit
	clean    bool     // there are no uncommitted changes
	seen     map[string]int
}

func newHarness(seed uint64, s subject, seen map[string]int) (*harness, error) {
	r := rand.New(rand.NewPCG(seed, 7))
	h := &harness{
		seed: seed, r: r, fs: vfs.NewCrashableMem(), log: &fakeLog{r: r}, s: s, seen: seen,
		at: Progress{Closed: math.MinInt64}, compacts: seed%3 == 0,
	}
	return h, h.openDB()
}

func (h *harness) tracef(format string, args ...any) {
	h.trace = append(h.trace, fmt.Sprintf(format, args...))
}

// openDB opens the database on the current file system, then the store.
func (h *harness) openDB() error {
	if err := h.reopen(); err != nil {
		return err
	}
	return h.openStore()
}

func (h *harness) reopen() (err error) {
	h.db, err = Open(Options{Dir: "state", FS: h.fs, MemoryLimit: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
	return err
}

func (h *harness) lease() (err error) {
	desc := Descriptor{Name: "store", Kind: h.s.kind(), Key: "bytes", Value: serde.Describe(serde.String)}
	if e, ok := h.s.(*expiringSubject); ok {
		desc.TTL = e.ttl()
	}
	h.part, err = h.db.Lease(desc, 3)
	return err
}

// openStore leases the partition, restores it and opens the store.
func (h *harness) openStore() (err error) {
	if err := h.lease(); err != nil {
		return err
	}
	if err := h.audit(); err != nil {
		return fmt.Errorf("before the restore: %w", err)
	}
	if err := h.restore(); err != nil {
		return err
	}
	if err := h.audit(); err != nil {
		return fmt.Errorf("after the restore: %w", err)
	}
	if err := h.s.open(h.part, h.log, h.at); err != nil {
		return err
	}
	if len(h.s.core().wb.segments.list) > 1 {
		h.seen["opened with segments"]++
	}
	if err := h.auditOpened(); err != nil {
		return fmt.Errorf("after opening: %w", err)
	}
	h.clean = true
	return nil
}

// restore replays the changelog from the recorded position, or rebuilds the store if that is before the log start
// offset.
func (h *harness) restore() error {
	pos, ok, err := h.part.Position()
	if err != nil {
		return err
	}
	if !ok || pos.Offset < h.log.start {
		h.tracef("rebuild from %d (position %v %v)", h.log.start, pos, ok)
		h.seen["rebuilt"]++
		if err := h.part.Clear(); err != nil {
			return err
		}
		pos = Position{Offset: h.log.start}
	}
	h.tracef("restore from %d to %d", pos.Offset, h.log.end)
	if h.r.IntN(2) == 0 {
		return h.restoreInBulk(pos)
	}
	var chunk []Change
	for _, rec := range h.log.records {
		if rec.offset < pos.Offset {
			continue
		}
		if chunk = append(chunk, rec.Change); h.r.IntN(4) == 0 {
			if err := h.part.Restore(chunk, Position{Offset: rec.offset + 1, Wall: 1}, h.s.kind() == "session"); err != nil {
				return err
			}
			h.seen["replayed"] += len(chunk)
			chunk = nil
			if h.r.IntN(8) == 0 {
				if err := h.db.Checkpoint(); err != nil {
					return err
				}
			}
		}
	}
	return h.part.Restore(chunk, Position{Offset: h.log.end, Wall: h.commits}, h.s.kind() == "session")
}

// restoreInBulk restores by sstable ingestion, with random crashes in between.
func (h *harness) restoreInBulk(pos Position) error {
	b := h.part.Bulk(h.s.kind() == "session", 1<<20)
	h.seen["restored in bulk"]++
	for _, rec := range h.log.records {
		if rec.offset < pos.Offset {
			continue
		}
		b.AddAt(rec.offset, []byte(rec.Key), rec.Value)
		h.seen["replayed"]++
		if h.r.IntN(8) > 0 {
			continue
		}
		if err := b.Ingest(Position{Offset: rec.offset + 1, Wall: 1}); err != nil {
			return err
		}
		switch h.r.IntN(8) {
		case 0:
			if err := h.db.Checkpoint(); err != nil {
				return err
			}
		case 1:
			h.seen["crashed in a bulk restore"]++
			if err := errors.Join(h.crashAndReopen(), h.lease(), h.audit()); err != nil {
				return fmt.Errorf("after a crash in a bulk restore: %w", err)
			}
			return h.restore()
		}
	}
	return b.Ingest(Position{Offset: h.log.end, Wall: h.commits})
}

// step performs one random operation and checks all invariants. One seed in four injects many faults; the others inject
// few, so that stores live long.
func (h *harness) step() error {
	h.randomizeLastQuery()
	faults := 1
	if h.seed%4 == 0 {
		faults = 5
	}
	var err error
	switch n := h.r.IntN(100); {
	case n < faults:
		err = h.abort()
	case n < 2*faults:
		err = h.crash()
	case n < 50:
		if !h.s.closing() {
			h.tracef("change")
			h.clean = false
			err = h.s.change(h.r)
		}
	case n < 62:
		err = h.advance()
	case n < 64:
		h.tracef("flush within commit %d", h.commits+1)
		h.clean = false
		err = h.s.flush(h.commits + 1)
	case n < 82:
		if err = h.commit(); err == nil && h.r.IntN(4) > 0 {
			err = h.writeBehind()
		}
	case n < 86:
		err = h.writeBehind()
	case n < 93:
		err = h.evict()
	case n < 96:
		h.tracef("checkpoint")
		err = h.db.Checkpoint()
	case n < 97:
		if h.compacts {
			h.log.compact()
		}
	default:
		err = h.purgeLog()
	}
	if err != nil {
		return err
	}
	return h.check()
}

func (h *harness) check() error {
	if err := h.s.verify(); err != nil {
		return err
	}
	w := h.s.core()
	if cached := h.s.cached(); w.wb.bytes != cached {
		return fmt.Errorf("cache reports %d bytes, recount gives %d", w.wb.bytes, cached)
	}
	return h.checkView()
}

func (h *harness) advance() error {
	if h.s.kind() == "key-value" {
		return nil
	}
	to := int64(math.MaxInt64)
	if h.s.watermark() < to && h.r.IntN(40) > 0 {
		to = h.s.watermark() + h.r.Int64N(40)
	}
	return h.advanceTo(to)
}

func (h *harness) advanceTo(to int64) error {
	h.tracef("advance to %d", to)
	h.clean = false
	if err := h.s.advance(h.r, to); err != nil {
		return err
	}
	if h.s.closing() {
		h.seen["interrupted"]++
	}
	if !h.s.over() {
		return nil
	}
	h.tracef("bounded run ended; starting the next")
	h.seen["run again"]++
	if err := h.commit(); err != nil {
		return err
	}
	h.part.Release()
	return h.openStore()
}

func (h *harness) commit() error {
	h.commits++
	if err := h.s.flush(h.commits); err != nil {
		return err
	}
	end := h.log.commit()
	if s, ok := h.s.(*expiringSubject); ok {
		h.part.Passed(s.now, nil)
	}
	h.s.Committed(h.commits, Position{Offset: end, Wall: h.commits})
	h.at = h.s.progress()
	h.s.save()
	h.clean = true
	h.tracef("commit %d to offset %d, progress %d %q", h.commits, end, h.at.Closed, h.at.After)
	if h.s.closing() {
		h.seen["committed while closing"]++
	}
	return h.checkNeededFrom()
}

// checkNeededFrom checks that replaying the log from NeededFrom yields all open rows.
func (h *harness) checkNeededFrom() error {
	if h.s.kind() == "key-value" {
		return nil
	}
	from := h.s.core().NeededFrom(h.at.Closed)
	if from > 0 {
		h.seen["log purgeable"]++
	}
	rows := fold(h.log.records, from, h.log.end)
	if err := h.checkOpenRows(rows); err != nil {
		return fmt.Errorf("replaying from offset %d: %w", from, err)
	}
	return nil
}

// checkOpenRows compares the open rows among rows with the committed model.
func (h *harness) checkOpenRows(rows map[string][]byte) error {
	want := h.s.expected()
	for k, v := range rows {
		if h.s.closed(k, v, h.at) || h.s.kind() == "session" && k[len(k)-8:] == keys.EncodeTime(math.MinInt64) {
			continue
		}
		got, err := h.describe(k, v)
		if err != nil {
			return err
		}
		if want[k] != got {
			return fmt.Errorf("row %q is %s, want %s", k, got, want[k])
		}
		delete(want, k)
	}
	for k, v := range want {
		return fmt.Errorf("row %q is missing: %s", k, v)
	}
	return h.s.checkAuxiliary(rows, h.at)
}

func (h *harness) describe(key string, value []byte) (string, error) {
	r := &Row[string]{key: key}
	switch h.s.kind() {
	case "window":
		r.Start = keys.DecodeTime([]byte(key))
	case "session":
		r.Start = keys.DecodeTime([]byte(key[len(key)-8:]))
	}
	err := decodeTyped(value, r, serde.String, new(rowcodec.HeaderCache))
	if s, ok := h.s.(*slidingSubject); ok {
		r.Start = keys.DecodeTime(key[timeOffset(key):])
		s.parseFirstWindow(r)
	}
	return formatRow(r), err
}

func (h *harness) writeBehind() error {
	if !h.clean {
		return nil
	}
	due, limit := h.commits-h.r.Int64N(6), h.r.IntN(6)
	if h.r.IntN(4) == 0 {
		due, limit = h.commits, math.MaxInt
	}
	n, err := h.s.core().WriteBehind(due, limit)
	h.tracef("write behind due %d limit %d: %d", due, limit, n)
	h.seen["written"] += n
	if err == nil {
		err = h.audit()
	}
	return err
}

func (h *harness) evict() error {
	n := h.r.Int64N(2000)
	if h.r.IntN(4) == 0 {
		n = math.MaxInt64
	}
	freed, err := h.s.Evict(n)
	h.tracef("evict %d: %d", n, freed)
	if freed > 0 {
		h.seen["evicted"]++
		if h.s.closing() {
			h.seen["evicted while closing"]++
		}
	}
	if err == nil && h.clean {
		err = h.audit()
	}
	return err
}

// purgeLog advances the log start offset to NeededFrom.
func (h *harness) purgeLog() error {
	if h.s.kind() == "key-value" || !h.clean {
		return nil
	}
	from := h.s.core().NeededFrom(h.at.Closed)
	if from > h.log.start {
		h.seen["purged"]++
	}
	h.log.cut(from)
	h.tracef("cut at %d", from)
	return nil
}

// abort aborts the open transaction and reopens the store.
func (h *harness) abort() error {
	if h.r.IntN(2) == 0 {
		if err := h.s.flush(h.commits + 1); err != nil {
			return err
		}
	}
	h.tracef("abort")
	h.seen["aborted"]++
	h.commits++ // the number is not used again
	h.log.abort()
	h.s.revert()
	h.part.Release()
	return h.openStore()
}

// crash simulates a process crash and reopens the store.
func (h *harness) crash() error {
	h.seen["crashed"]++
	h.log.abort()
	h.s.revert()
	if err := h.crashAndReopen(); err != nil {
		return err
	}
	return h.openStore()
}

// crashAndReopen discards a random share of unsynced data and reopens the database.
func (h *harness) crashAndReopen() error {
	percent := [...]int{0, 10, 50, 100}[h.r.IntN(4)]
	clone := h.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(h.r.Uint64(), 3))})
	h.tracef("crash, %d %% of what was not synced survives", percent)
	h.part.Release()
	if err := h.db.Close(); err != nil {
		return err
	}
	h.fs = clone
	return h.reopen()
}

// run performs the given number of steps, then closes and writes everything and checks for leftovers.
func (h *harness) run(steps int) error {
	for range steps {
		if err := h.step(); err != nil {
			return err
		}
	}
	if err := h.end(); err != nil {
		return fmt.Errorf("at the end: %w", err)
	}
	return h.db.Close()
}

// runSeeds runs the model test for a range of seeds. must lists events that have to occur at least once.
func runSeeds(t *testing.T, cases, steps int, subjects func(seed uint64) subject, must ...string) {
	switch {
	case underRace:
		cases /= 10
	case !tier.Thorough():
		cases /= 4
	}
	seen := map[string]int{}
	for seed := *seedFlag; seed < *seedFlag+uint64(tier.Cases(cases)); seed++ {
		s := subjects(seed)
		h, err := newHarness(seed, s, seen)
		if err == nil {
			err = h.run(steps)
		}
		if err != nil {
			for _, line := range h.trace {
				t.Log(line)
			}
			t.Fatalf("seed %d: %v\nagain: WEIR_CASES=1 go test ./internal/store -run '^%s$' -seed %d", seed, err, t.Name(), seed)
		}
		if s, ok := s.(*sessionSubject); ok {
			seen["reached a closed session"] += s.reached
		}
		h.part.Release()
	}
	t.Logf("seeds %d to %d: %v", *seedFlag, *seedFlag+uint64(tier.Cases(cases))-1, seen)
	if !tier.CasesAreSet() {
		must = append(must, "crashed", "aborted", "rebuilt", "replayed", "written", "evicted", "restored in bulk", "crashed in a bulk restore")
		for _, what := range must {
			if seen[what] == 0 {
				t.Errorf("no seed covered the event: %s", what)
			}
		}
	}
}

func rowsOf(p *Partition) (map[string][]byte, error) {
	rows := map[string][]byte{}
	err := p.Rows(func(k, v []byte) error {
		rows[string(k)] = append([]byte{}, v...)
		return nil
	})
	return maps.Clone(rows), err
}
