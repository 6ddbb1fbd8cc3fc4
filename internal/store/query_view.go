package store

import (
	"bytes"
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/RaduBerinde/btreemap"
)

// A View gives interactive queries read access to the committed rows of a store partition while the owning task keeps
// running. Its exported methods are safe for concurrent use.
//
// Recently committed rows may exist only in the task's cache, which queries cannot read safely. The View therefore
// keeps its own copies of those rows and reads all others from Pebble. The copies are made after the first query and
// freed when queries stop.
//
// The copies are encoded rows in a copy-on-write tree, which each commit publishes. A query takes the tree and then a Pebble iterator,
// and starts again if a commit came in between. It thus sees exactly one commit, without blocking the task. The frontier and the
// watermark of that commit hide closed windows and expired rows.
type View struct {
	part      *Partition
	lastQuery atomic.Int64                 // Unix milliseconds; 0 if never queried
	current   atomic.Pointer[viewSnapshot] // nil while the view is not open

	mu     sync.Mutex
	opened chan struct{} // closed when an attempt to open ends; nil without waiters; guarded by mu
	failed error         // error of the last attempt to open; guarded by mu

	overlay // owned by the task's goroutine
}

// A viewSnapshot is the immutable overlay as of one commit.
type viewSnapshot struct {
	commit    int64
	watermark int64
	offsets   []int64
	layout    Layout
	rows      rowTree                           // a nil row is a tombstone
	hides     func(key string, row []byte) bool // matches closed or expired rows that await deletion; may be nil
	cleared   clearedCollections                // hides rows in Pebble, but not those in rows
}

// An overlay tracks the committed rows that are not in Pebble yet. Only the store's goroutine uses it.
type overlay struct {
	viewMeta      // preserved when the view is closed
	tracking bool // changes are being recorded
	complete bool // all unwritten rows have been copied
	rows     rowTree
	bytes    int64
	staged   []stagedChange  // changes of the open transaction
	inFlight []inFlightWrite // rows in the current Pebble batch
	from, to int64           // write queue positions that remain to be copied
	page     int             // next page of packed rows to copy
}

// viewMeta is the store metadata that is maintained even while the view is closed.
type viewMeta struct {
	layout    Layout             // nil if the store cannot be queried
	progress  func() Progress    // returns how far windows have been closed
	cleared   clearedCollections // the store's own; all committed whenever the view is published
	commit    int64
	watermark int64   // watermark at that commit
	offsets   []int64 // input offsets of the task at that commit
}

// A stagedChange is an uncommitted change.
type stagedChange struct {
	key    string
	row    []byte
	closed bool // the row was closed, which writes no tombstone
}

const (
	viewIdleTimeout = time.Minute // a view is closed after this long without queries
	viewDegree      = 16          // B-tree degree
	viewRowSize     = 72          // approximate B-tree overhead per row, in bytes
	viewStep        = 50_000      // rows copied per step while a view is being opened
)

// Errors returned by View queries: ErrUnseen if the view is not open yet, and ErrReleased if the partition's lease has
// ended.
var (
	ErrUnseen   = errors.New("the store is not ready for queries yet")
	ErrReleased = errors.New("the state store partition was released by its task and can no longer be queried")
)

// enable makes the store queryable.
func (v *View) enable(l Layout, progress func() Progress) { v.layout, v.progress = l, progress }

// stageChange records an uncommitted change. A nil row is a deletion.
func (v *View) stageChange(key string, row []byte) {
	if v.tracking {
		v.staged = append(v.staged, stagedChange{key: key, row: bytes.Clone(row)})
	}
}

// stageClose records that the open transaction closed a row.
func (v *View) stageClose(key string) {
	if v.tracking {
		v.staged = append(v.staged, stagedChange{key: key, closed: true})
	}
}

// An inFlightWrite is a row or tombstone in an uncommitted Pebble batch.
type inFlightWrite struct {
	key     string
	deleted bool
}

// writing records that the current batch contains the committed value of a row.
func (v *View) writing(key string, deleted bool) {
	if v.tracking {
		v.inFlight = append(v.inFlight, inFlightWrite{key, deleted})
	}
}

// written removes the rows of the batch just committed to Pebble from the overlay.
func (v *View) written() {
	if len(v.inFlight) == 0 {
		return
	}
	for _, w := range v.inFlight {
		// A deleted key may have been reinserted since; keep the newer, unwritten row.
		if _, row, had := v.rows.Get(w.key); had && (row == nil) == w.deleted {
			v.drop(w.key)
		}
	}
	clear(v.inFlight)
	v.inFlight = v.inFlight[:0]
	v.publish()
}

// committed applies the staged changes and publishes them, or closes an idle view.
func (v *View) committed(commit int64) {
	v.commit = commit
	if !v.tracking {
		return
	}
	if time.Since(time.UnixMilli(v.lastQuery.Load())) > viewIdleTimeout {
		v.overlay = overlay{viewMeta: v.viewMeta}
		v.current.Store(nil)
		return
	}
	for _, s := range v.staged {
		if s.closed {
			v.drop(s.key)
		} else {
			v.put(s.key, s.row)
		}
	}
	clear(v.staged)
	v.staged = v.staged[:0]
	v.publish()
}

func (v *View) put(key string, row []byte) {
	_, old, had := v.rows.ReplaceOrInsert(key, row)
	v.bytes += int64(len(row) - len(old))
	if !had {
		v.bytes += viewRowSize + int64(len(key))
	}
}

func (v *View) drop(key string) {
	if _, old, had := v.rows.Delete(key); had {
		v.bytes -= viewRowSize + int64(len(key)+len(old))
	}
}

// publish makes the last commit visible to queries.
func (v *View) publish() {
	if !v.complete {
		return
	}
	m := &viewSnapshot{commit: v.commit, watermark: v.watermark, offsets: v.offsets, layout: v.layout, rows: cloneTree(v.rows)}
	m.hides = v.layout.hides(v.progress(), v.watermark)
	if len(v.cleared) > 0 {
		m.cleared = maps.Clone(v.cleared)
	}
	if v.current.Swap(m) == nil {
		v.notify(nil)
	}
}

// notify wakes the queries that wait for the view to open.
func (v *View) notify(failed error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.failed = failed; v.opened != nil {
		close(v.opened)
		v.opened = nil
	}
}

// release closes the view permanently. The caller has already waited for running queries.
func (v *View) release() {
	v.part.db.removeView(v)
	v.current.Store(nil)
	v.notify(ErrReleased)
}

// Opened returns a channel for waiting until the store is ready for queries. After a query fails with [ErrUnseen] (not
// ready yet), wait for the channel to close, then retry.
func (v *View) Opened() <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.opened == nil {
		v.opened = make(chan struct{})
	}
	ch := v.opened
	if v.current.Load() != nil {
		close(v.opened)
		v.opened = nil
	}
	return ch
}

// isWanted reports whether the view has been queried but is not open.
func (v *View) isWanted() bool { return !v.complete && v.layout != nil && v.lastQuery.Load() != 0 }

func (w *writeback) Show() (more bool) {
	v := &w.part.view
	if !v.isWanted() || !w.allCommitted() {
		return false
	}
	if !v.tracking {
		v.tracking, v.rows, v.commit = true, btreemap.New[string, []byte](viewDegree, strings.Compare), w.committed
		v.from, v.to = 0, w.queue.end()
	}
	for range viewStep {
		r := w.queue.after(v.from)
		if r == nil || r.queuePos > v.to {
			if w.copyPackedToView() {
				return true
			}
			v.complete = true
			v.publish()
			return false
		}
		v.from = r.queuePos
		if r.Deleted {
			v.put(r.key, nil)
			continue
		}
		row, err := w.encode(r)
		if err != nil { // transient serde error
			v.overlay = overlay{viewMeta: v.viewMeta}
			v.lastQuery.Store(0)
			v.notify(err)
			return false
		}
		v.put(r.key, bytes.Clone(row))
	}
	return true
}

// Passed records the task's watermark and its input partition offsets, which tell interactive queries how up to date
// the state is. Call it when the task opens and before each call to the store's Committed method. The inputs slice is
// retained and must not be modified afterwards.
func (p *Partition) Passed(watermark int64, inputs []int64) {
	p.view.watermark, p.view.offsets = watermark, inputs
}

// Reached returns the input partition offsets up to which query results reflect the input. It returns nil if the store
// is not ready for queries.
func (v *View) Reached() []int64 {
	v.lastQuery.Store(time.Now().UnixMilli())
	if m := v.current.Load(); m != nil {
		return m.offsets
	}
	return nil
}

// CopyView returns a [View] for querying p, a standby replica of a store partition. l describes the store's row key
// format.
//
// The last two arguments hide obsolete rows from queries: at records which windows have closed, and watermark is the
// event time against which row expiry is checked.
func CopyView(p *Partition, l Layout, at Progress, watermark int64) *View {
	v := &View{part: p}
	v.current.Store(&viewSnapshot{
		watermark: watermark, layout: l, hides: l.hides(at, watermark), rows: btreemap.New[string, []byte](viewDegree, strings.Compare),
	})
	return v
}

// A viewKey identifies a store partition.
type viewKey struct {
	store  string
	number int32
}

// View returns the handle through which interactive queries read one partition of the named store, or nil if that
// partition is not open on this instance.
func (d *DB) View(store string, partition int32) *View {
	d.viewsMu.RLock()
	defer d.viewsMu.RUnlock()
	return d.views[viewKey{store, partition}]
}

func (d *DB) addView(v *View) {
	d.viewsMu.Lock()
	defer d.viewsMu.Unlock()
	if d.views == nil {
		d.views = map[viewKey]*View{}
	}
	d.views[viewKey{v.part.name, v.part.number}] = v
}

// removeView removes v, unless a later lease has replaced it.
func (d *DB) removeView(v *View) {
	d.viewsMu.Lock()
	defer d.viewsMu.Unlock()
	if key := (viewKey{v.part.name, v.part.number}); d.views[key] == v {
		delete(d.views, key)
	}
}
