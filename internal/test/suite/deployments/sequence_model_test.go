package deployments

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// The kinds of branches in a generated release. Topic "in" is a stream that expires, and "other" a compacted table.
const (
	totalBranch  = iota // the sum of each key of the stream
	hourlyBranch        // the sum of each hour of the stream
	lookupBranch        // the stream joined with the table
	viewBranch          // the sum of the table
	branchKinds
)

// A branch leads from the sources to one sink. It keeps its names while it is off, so that they return.
type branch struct {
	on          bool
	store, sink string
	factor      int64        // multiplies the records of the stream
	bonus       bool         // a total has a second field
	looksUp     bool         // the stream is joined with the table
	renamed     bool         // the store is declared with renameSuffix
	calls       bool         // the stream passes MapAsync
	global      bool         // the stream looks up a constant in a global table
	copies      bool         // a view sums a copy of the table
	laterSink   string       // replaces sink in the next release
	outage      *atomic.Bool // records become dead letters while it is set; may be nil
}

const renameSuffix = "-renamed"

// A program is the source code of a generated release.
type program struct {
	marker      string // a sink that tells it from all other releases
	branches    [branchKinds]branch
	revisions   map[string]int // by store
	since       time.Time
	options     []stream.BackfillOption // others, from remedies
	currentRows bool                    // they include CurrentRows for the table
	corrects    bool                    // the backfill of the total corrects its sink
	calls       string                  // other declarations, as printed
	dropState   []string
	migrates    bool // the total drops its second field by Migrate
}

func (p program) stores() (names []string) {
	for kind, b := range p.branches {
		if b.on && kind != lookupBranch {
			names = append(names, b.store)
		}
	}
	if p.branches[viewBranch].on || slices.ContainsFunc(p.branches[:], func(b branch) bool { return b.on && b.looksUp }) {
		names = append(names, "other")
	}
	return names
}

func (p program) release() release {
	return release(func(top *stream.Topology) {
		in := top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed")))
		top.GlobalTable(topic("new")).Queried()
		in.GroupByKey().Count("records").Updates().To(topic(p.marker))
		for kind, b := range p.branches {
			if b.on {
				b.build(top, kind, in).To(topic(b.sink))
			}
		}
		if p.migrates {
			top.Migrate(p.branches[totalBranch].name(), func(t bonusTotal) (plainTotal, error) { return plainTotal{t.Sum}, nil })
		}
		for _, store := range p.stores() {
			options := append(slices.Clip(p.options), stream.Since(p.since))
			if p.corrects && store == p.branches[totalBranch].store {
				options = append(options, stream.CorrectSinks())
			}
			if revision := p.revisions[store]; revision > 0 {
				top.Backfill(store, revision, options...)
			}
		}
	}).following(p.calls)
}

type (
	plainTotal struct{ Sum int64 }
	bonusTotal struct{ Sum, Bonus int64 }
)

func (t bonusTotal) number() int64 { return t.Sum + 1_000_000*t.Bonus }

func (b branch) scale(n int64) (int64, error) {
	if b.outage != nil && b.outage.Load() {
		return 0, errors.New("out of service")
	}
	return b.factor * n, nil
}

func (b branch) name() string {
	if b.renamed {
		return b.store + renameSuffix
	}
	return b.store
}

func (b branch) build(top *stream.Topology, kind int, in stream.Stream[string, int64]) stream.Stream[string, int64] {
	name := b.name()
	if b.renamed && kind != lookupBranch {
		top.Renamed(b.store, name)
	}
	if kind == viewBranch {
		table := top.Table(topic("other"))
		if b.copies {
			table = table.Updates().ToTable(b.store + "-copy")
		}
		return table.GroupBy(b.store+"-groups", all).Reduce(name, add, subtract).Updates()
	}
	if b.looksUp {
		in = in.JoinTable(top.Table(topic("other")), add)
	}
	if b.calls {
		in = in.MapAsync(2, func(_ context.Context, n int64) (int64, error) { return n, nil })
	}
	if b.global {
		in = in.JoinGlobal(top.GlobalTable(topic("new")), all, add)
	}
	switch in = in.TryMap(b.scale); {
	case kind == lookupBranch:
		return in
	case kind == hourlyBranch:
		return in.GroupBy(b.store+"-groups", all).Windowed(window.Tumbling(time.Hour)).Reduce(name, add).Final().SelectKeyRecord(bounds)
	case b.bonus:
		return in.GroupByKey().Aggregate(name, func() (t bonusTotal) { return },
			func(t bonusTotal, n int64) bonusTotal { return bonusTotal{t.Sum + n, t.Bonus + n} }).Map(bonusTotal.number).Updates()
	}
	return in.GroupByKey().Aggregate(name, func() (t plainTotal) { return },
		func(t plainTotal, n int64) plainTotal { return plainTotal{t.Sum + n} }).Map(func(t plainTotal) int64 { return t.Sum }).Updates()
}

type streamRecord struct {
	key    string
	value  int64
	minute int
	row    int64 // of its key in the table at that time, or 0
}

// An oracle computes the sinks of a sequence of releases. It forgets no input, and reads nothing from the job.
type oracle struct {
	running   program
	filled    map[string]int // the revisions of the running stores
	stream    []streamRecord
	unread    int // the first minute after the stream
	table     map[string]int64
	copied    map[string]int64 // the rows that the view sums
	tableRead map[string]int64 // table, when a release last had it
	retired   map[string]retiredStore

	totals    map[string]bonusTotal
	hours     map[int]int64 // the open window, by its first minute
	firstHour int           // windows that begin before this minute are partial
	oldest    int           // the first minute that the totals include

	rows    map[string]map[string]int64 // by sink of updates
	records map[string][]string         // by other sink
}

// A retiredStore is what a history held when it last ran.
type retiredStore struct {
	totals           map[string]bonusTotal
	oldest, revision int
}

func (o *oracle) setRow(sink, key string, n int64) {
	if o.rows[sink] == nil {
		o.rows[sink] = map[string]int64{}
	}
	o.rows[sink][key] = n
}

// process gives a record of the stream to a branch. If its sink is empty, the results go nowhere.
func (o *oracle) process(kind int, b branch, r streamRecord) {
	if b.looksUp && r.row == 0 {
		return
	} else if b.looksUp {
		r.value += r.row
	}
	switch n := b.factor * r.value; kind {
	case totalBranch:
		t := o.totals[r.key]
		if t.Sum += n; b.bonus {
			t.Bonus += n
		}
		o.totals[r.key], o.oldest = t, min(o.oldest, r.minute)
		o.setRow(b.sink, r.key, t.number())
	case hourlyBranch:
		for start, sum := range o.hours {
			if start+60 <= r.minute {
				o.records[b.sink] = append(o.records[b.sink], fmt.Sprintf("%d-%d=%d", start, start+60, sum))
				delete(o.hours, start)
			}
		}
		if start := r.minute / 60 * 60; start >= o.firstHour {
			o.hours[start] += n
		}
	case lookupBranch:
		o.records[b.sink] = append(o.records[b.sink], fmt.Sprint(r.key, "=", n))
	case viewBranch:
		sum := int64(0)
		for _, row := range o.copied {
			sum += row
		}
		o.setRow(b.sink, "all", sum)
	}
}

// restart empties the store of a history, whose input then begins at a minute. It reports whether that loses earlier records.
func (o *oracle) restart(kind, minute int) (loses bool) {
	if kind == totalBranch {
		loses, o.totals, o.oldest = o.oldest < minute, map[string]bonusTotal{}, math.MaxInt
		return loses
	}
	for start := range o.hours {
		loses = start < minute
	}
	o.hours, o.firstHour = map[int]int64{}, minute
	return loses
}

// deploy makes a release current. A rollback lowers the revisions to its own.
func (o *oracle) deploy(t *testing.T, next program, isRollback bool) {
	filled, from := map[string]int{}, max(int(math.Ceil(next.since.Sub(morning).Minutes())), 0)
	for _, kind := range []int{totalBranch, hourlyBranch} {
		was, is := o.running.branches[kind], next.branches[kind]
		continues, revision := was.on && was.store == is.store, next.revisions[is.store]
		if was.on {
			o.retired[was.store] = retiredStore{o.totals, o.oldest, o.filled[was.store]}
		}
		switch {
		case !is.on:
			continue
		case revision > o.filled[is.store]:
			if o.restart(kind, from) && continues {
				require.Contains(t, next.calls, `DroppedBefore("`+is.store, "history is lost without consent")
			}
			if next.corrects && kind == totalBranch {
				delete(o.rows, is.sink)
			} else if was.on && was.sink == is.sink {
				is.sink = ""
			}
			for _, r := range o.stream {
				if next.currentRows {
					r.row = o.table[r.key]
				}
				if r.minute >= from {
					o.process(kind, is, r)
				}
			}
		case !continues:
			o.restart(kind, o.unread)
			o.resume(kind, is, next.dropState)
		}
		if filled[is.store] = revision; !isRollback {
			filled[is.store] = max(revision, o.filled[is.store])
		}
	}
	for key, total := range o.totals {
		if b := next.branches[totalBranch]; b.on && !b.bonus {
			o.totals[key] = bonusTotal{Sum: total.Sum}
		}
	}
	o.deployView(next, filled, isRollback)
	o.running, o.filled = next, filled
}

// resume gives a returning history its old rows, if the release asks for them. Its open windows are partial.
func (o *oracle) resume(kind int, b branch, dropState []string) {
	if old := o.retired[b.store]; slices.Contains(dropState, b.name()) {
		if o.filled[b.store] = old.revision; kind == totalBranch {
			o.totals, o.oldest = old.totals, old.oldest
		}
	}
}

// deployView determines the rows of the view. A new copy has only those that the table has yet to read, unless that is filled.
func (o *oracle) deployView(next program, filled map[string]int, isRollback bool) {
	const table = "other"
	was, is, total := o.running.branches[viewBranch], next.branches[viewBranch], next.branches[totalBranch]
	hasRun, isFilled := slices.Contains(o.running.stores(), table), next.revisions[table] > o.filled[table]
	if hasRun {
		o.retired[table], o.tableRead = retiredStore{revision: o.filled[table]}, maps.Clone(o.table)
	} else if total.on && total.looksUp && next.revisions[total.store] > o.filled[total.store] { // it is a new store upstream
		isFilled = true
	}
	if !is.copies || isFilled || !was.copies || was.store != is.store {
		o.copied = maps.Clone(o.table)
		maps.DeleteFunc(o.copied, func(key string, row int64) bool { return is.copies && !isFilled && o.tableRead[key] == row })
	}
	if slices.Contains(next.stores(), table) {
		if filled[table] = next.revisions[table]; !isRollback && !isFilled {
			filled[table] = o.retired[table].revision
		}
	}
}
