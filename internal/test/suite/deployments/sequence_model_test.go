package deployments

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/inventory"
)

type streamRecord struct {
	key    string
	value  int64
	minute int
	row    int64 // of its key in the table at that time, or 0
}

// An oracle computes the sinks of a sequence of releases. It forgets no input, and learns from the job only which changelogs exist.
type oracle struct {
	modelState
	saved modelState // at the last deployment
	later []func()   // the input since then

	rows    map[string]map[string]int64 // by sink of updates
	records map[string][]string         // by other sink
}

// modelState is what a rollback with replay-outputs returns to.
type modelState struct {
	running program
	filled  map[string]int // the revisions of the running stores
	stream  []streamRecord
	unread  int                         // the first minute after the stream
	table   map[string]int64            // the rows of the topic; a deleted one is 0, here and below
	changes map[string]int64            // those that no release has read
	tables  map[string]map[string]int64 // the rows of each store that holds the table, or a part of it
	retired map[string]retiredStore
	letters []failedRecord

	totals    map[string]bonusTotal
	field     int           // of the totals
	hours     map[int]int64 // the open window, by its first minute
	firstHour int           // windows that begin before this minute are partial
	oldest    int           // the first minute that the totals include
}

// A retiredStore is what a store held when it last ran.
type retiredStore struct {
	totals                  map[string]bonusTotal
	field, oldest, revision int
}

// A failedRecord is missing from a total.
type failedRecord struct {
	streamRecord
	store string
}

func newOracle() *oracle {
	o := &oracle{rows: map[string]map[string]int64{}, records: map[string][]string{}}
	o.table, o.changes = map[string]int64{}, map[string]int64{}
	o.tables, o.retired = map[string]map[string]int64{}, map[string]retiredStore{}
	return o
}

func (m modelState) clone() modelState {
	m.filled, m.stream, m.letters, m.retired = maps.Clone(m.filled), slices.Clone(m.stream), slices.Clone(m.letters), maps.Clone(m.retired)
	m.table, m.changes, m.totals, m.hours = maps.Clone(m.table), maps.Clone(m.changes), maps.Clone(m.totals), maps.Clone(m.hours)
	m.tables = maps.Clone(m.tables)
	for name, rows := range m.tables {
		m.tables[name] = maps.Clone(rows)
	}
	return m
}

// change sets a row of the table's topic.
func (o *oracle) change(key string, row int64) {
	o.later = append(o.later, func() { o.change(key, row) })
	o.table[key], o.changes[key] = row, row
	o.readChanges()
}

func (o *oracle) readChanges() {
	for _, store := range o.running.stores() {
		if rows := o.tables[store]; rows != nil {
			maps.Copy(rows, o.changes)
		}
	}
	if o.running.has(o.running.table()) {
		clear(o.changes)
	}
}

// send extends the stream. An outage is over by the time that the record is replayed.
func (o *oracle) send(r streamRecord, outage bool) {
	o.later = append(o.later, func() { o.send(r, false) })
	r.row = o.table[r.key]
	o.stream, o.unread = append(o.stream, r), r.minute+1
	r.row = o.tables[o.running.table()][r.key]
	for kind, b := range o.running.branches {
		switch {
		case !b.on, b.looksUp && r.row == 0:
		case outage && kind == totalBranch:
			o.letters = append(o.letters, failedRecord{r, b.store})
		default:
			o.process(kind, b, r)
		}
	}
}

// redrive gives the failed records to their store. If that is gone, they need consent, which the sequence does not give.
func (o *oracle) redrive() {
	o.later = append(o.later, o.redrive)
	oldest := o.oldest // the coverage of a store leaves out late records
	for _, l := range o.letters {
		if b := o.running.branches[totalBranch]; b.on && b.store == l.store {
			l.row = o.tables[o.running.table()][l.key]
			o.process(totalBranch, b, l.streamRecord)
		}
	}
	o.letters, o.oldest = nil, oldest
}

// replay returns to the state from before the last deployment, and processes the input since then. The sinks keep what they have.
func (o *oracle) replay() {
	o.modelState = o.saved
	for _, input := range o.later {
		input()
	}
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
		if t.Sum += n; b.field != 0 {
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
		rows := o.tables[o.running.table()]
		if b.copy != "" {
			rows = o.tables[b.copy]
		}
		for _, row := range rows {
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
func (o *oracle) deploy(t *testing.T, next program) {
	if next.replays {
		o.replay()
		return
	}
	o.saved, o.later = o.clone(), nil
	for _, store := range o.running.stores() {
		o.retired[store] = retiredStore{maps.Clone(o.totals), o.field, o.oldest, o.filled[store]}
	}
	filled := map[string]int{}
	for _, store := range next.stores() {
		filled[store] = next.revisions[store]
		if next.rollback == "" {
			filled[store] = max(filled[store], o.filled[store])
		}
	}
	o.deployHistory(t, totalBranch, next, filled)
	o.deployHistory(t, hourlyBranch, next, filled)
	if b := next.branches[totalBranch]; b.on && b.field != o.field {
		for key, total := range o.totals {
			if b.field == 0 || next.migrates != o.field {
				o.totals[key] = bonusTotal{Sum: total.Sum}
			}
		}
		o.field = b.field
	}
	o.deployTables(next, filled)
	o.running, o.filled = next, filled
	o.readChanges()
}

// erase forgets the dropped stores whose changelogs a deployment or a restore has deleted.
func (o *oracle) erase(inv *inventory.Inventory) {
	for store := range o.retired {
		if !inv.Lists(app + "-" + store + "-changelog") {
			delete(o.retired, store)
			delete(o.tables, store)
		}
	}
}

func (o *oracle) fills(next program, store string) bool {
	return next.has(store) && next.revisions[store] > o.filled[store]
}

func (o *oracle) deployHistory(t *testing.T, kind int, next program, filled map[string]int) {
	is := next.branches[kind]
	switch old, isRetired := o.retired[is.store]; {
	case o.fills(next, is.store):
		o.backfill(t, kind, next)
	case !is.on, o.running.has(is.store):
	case isRetired && (slices.Contains(next.dropState, is.name()) || slices.Contains(next.dropState, is.store)):
		o.restart(kind, o.unread) // its open windows are partial
		if kind == totalBranch {
			o.totals, o.field, o.oldest = maps.Clone(old.totals), old.field, old.oldest
		}
		if next.rollback == "" {
			filled[is.store] = old.revision
		}
	default:
		o.restart(kind, o.unread)
	}
}

func (o *oracle) backfill(t *testing.T, kind int, next program) {
	was, is := o.running.branches[kind], next.branches[kind]
	from := max(int(math.Ceil(next.since.Sub(morning).Minutes())), 0)
	if o.restart(kind, from) && o.running.has(is.store) {
		require.Contains(t, next.calls, `DroppedBefore("`+is.name(), "history is lost without consent")
	}
	if kind == totalBranch {
		o.field = is.field
	}
	o.letters = slices.DeleteFunc(o.letters, func(l failedRecord) bool { return l.store == is.store })
	if kind == totalBranch {
		delete(o.rows, is.sink)
	} else if was.on && was.sink == is.sink {
		is.sink = ""
	}
	current := o.table
	if o.running.has(next.table()) && !o.fills(next, next.table()) {
		current = o.tables[next.table()]
	}
	for _, r := range o.stream {
		if next.currentRows {
			r.row = current[r.key]
		}
		if r.minute >= from {
			o.process(kind, is, r)
		}
	}
}

// deployTables determines the rows of the table and its copy. Only a Table must be whole; the others lack what was read without them.
func (o *oracle) deployTables(next program, filled map[string]int) {
	table, view, total := next.table(), next.branches[viewBranch], next.branches[totalBranch]
	if !next.has(table) {
		return
	}
	feedsFilled := o.fills(next, view.store) || (total.looksUp && o.fills(next, total.store))
	isFilled := o.fills(next, table) || (feedsFilled && !o.running.has(table)) // a new store upstream is filled too
	if isFilled || next.streamed == "" {
		o.tables[table] = maps.Clone(o.table)
	}
	for _, store := range []string{table, view.copy} {
		if o.tables[store] == nil {
			o.tables[store] = map[string]int64{}
		}
	}
	if view.copy != "" && (isFilled || o.fills(next, view.copy) || (o.fills(next, view.store) && !o.running.has(view.copy))) {
		o.tables[view.copy] = maps.Clone(o.tables[table])
	}
	if next.rollback == "" && !isFilled {
		filled[table] = max(filled[table], o.retired[table].revision)
	}
}
