package verify

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// A Store describes a state store to audit.
type Store struct {
	store.Descriptor
	Sub       int32  // the sub-topology
	Changelog string // its topic
	// Closes returns the operator watermark at which a row closes, given a fixed window's start or the last timestamp
	// of a session or sliding window. Use the window definition's ClosesAt method, or nil if rows never close.
	Closes func(at int64) int64
	Delay  int64 // how far the operator's input is behind the task's watermark, ms
}

// Stores lists the stores of a plan. closes provides Store.Closes by store name.
func Stores(p *graph.Plan, closes map[string]func(int64) int64) (list []Store) {
	for _, sub := range p.Subs {
		for _, n := range sub.Stores {
			list = append(list, Store{
				Descriptor: *n.Store, Sub: sub.ID, Changelog: p.ChangelogTopic(n), Closes: closes[n.Name], Delay: sub.Delays[n.ID],
			})
		}
	}
	return list
}

// An Audit is a snapshot of changelogs and committed offsets against which local state is checked.
type Audit struct {
	Stores []Store
	Logs   map[string][]Log // by changelog topic
	Fired  map[int32][]checkpoint.Meta
}

// NewAudit reads the changelogs and committed offsets. The application must be stopped.
func NewAudit(ctx context.Context, r *Reader, p *graph.Plan, closes map[string]func(int64) int64) (*Audit, error) {
	a := &Audit{Stores: Stores(p, closes), Logs: map[string][]Log{}, Fired: map[int32][]checkpoint.Meta{}}
	for _, s := range a.Stores {
		if err := r.Settle(ctx, s.Changelog); err != nil {
			return nil, err
		}
		logs, err := r.Topic(ctx, s.Changelog)
		if err != nil {
			return nil, err
		}
		a.Logs[s.Changelog] = logs
	}
	offsets, err := r.Offsets(ctx, p.App)
	if err != nil {
		return nil, err
	}
	for _, s := range a.Stores {
		metas := make([]checkpoint.Meta, len(a.Logs[s.Changelog]))
		for i := range metas {
			metas[i] = checkpoint.NoMeta
			for _, n := range p.Subs[s.Sub].Sources {
				o, ok := offsets[p.TopicOf(n)][int32(i)]
				if !ok {
					continue
				}
				metas[i].Fired = max(metas[i].Fired, o.Meta.Fired)
				metas[i].Stores = append(metas[i].Stores, o.Meta.Stores...)
			}
		}
		a.Fired[s.Sub] = metas
	}
	return a, nil
}

// closed returns a predicate that reports whether a row of the partition belongs to a closed window.
func (a *Audit) closed(s Store, partition int32) func(key string, row []byte) bool {
	if s.Closes == nil {
		return func(string, []byte) bool { return false }
	}
	meta := a.Fired[s.Sub][partition]
	closed, after := meta.Fired, ""
	if closed > math.MinInt64+s.Delay && closed != math.MaxInt64 {
		closed -= s.Delay
	}
	for _, p := range meta.Stores {
		if p.Store == s.Name {
			closed, after = p.Closed, p.After
		}
	}
	return func(key string, row []byte) bool {
		r, ok := decodeKey(s.Kind, key)
		if !ok {
			return false
		}
		at, order := r.Start, key
		switch s.Kind {
		case "session":
			r, err := DecodeRow(s.Kind, key, row)
			if err != nil {
				return false
			}
			at = r.Last
			order = ordered(at) + key
		case store.SlidingKind:
			at = r.Start + s.slide() + 1 // the last window that the row creates starts right after it
			order = ordered(at) + string(binary.AppendUvarint(nil, uint64(len(r.Key)))) + string(r.Key)
		}
		return s.Closes(at) <= closed || after != "" && order <= after
	}
}

// ordered encodes a timestamp so that byte order matches numeric order.
func ordered(ms int64) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(ms)^1<<63))
}

// slide parses the sliding window size in ms from the store's descriptor.
func (s Store) slide() int64 {
	d, err := time.ParseDuration(strings.TrimPrefix(s.Window, "sliding "))
	if err != nil {
		panic(fmt.Sprintf("store %s: %q is not a sliding window", s.Name, s.Window))
	}
	return d.Milliseconds()
}

// fold replays changelog records below offset end and returns the resulting rows.
func fold(records []*kgo.Record, end int64) map[string][]byte {
	rows := map[string][]byte{}
	for _, rec := range records {
		switch {
		case rec.Offset >= end:
		case rec.Value == nil:
			delete(rows, string(rec.Key))
		default:
			rows[string(rec.Key)] = rec.Value
		}
	}
	return rows
}

// Rows replays the changelog of a store partition and returns the encoded rows, excluding closed windows.
func (a *Audit) Rows(s Store, partition int32) map[string][]byte {
	l := a.Logs[s.Changelog][partition]
	rows, closed := fold(l.Records, l.End), a.closed(s, partition)
	maps.DeleteFunc(rows, closed)
	return rows
}

// Found counts the partitions, rows and changelog lag that an audit found.
type Found struct {
	Partitions int   // that had rows or a position
	Rows       int   // in Pebble
	Behind     int64 // offsets between positions and the ends of changelogs
}

// Check audits the database of one instance. Each row must equal a value that its key had at or after the recorded
// changelog position, and replaying the rest of the changelog must yield the result of Rows.
func (a *Audit) Check(db *store.DB) (f Found, err error) {
	var errs []error
	for _, s := range a.Stores {
		for p := range int32(len(a.Logs[s.Changelog])) {
			part, err := db.Lease(s.Descriptor, p)
			if err != nil {
				return f, err
			}
			if err := a.partition(s, part, &f); err != nil {
				errs = append(errs, fmt.Errorf("store %s, partition %d: %w", s.Name, p, err))
			}
			part.Release()
		}
	}
	return f, errors.Join(errs...)
}

func (a *Audit) partition(s Store, part *store.Partition, f *Found) error {
	pos, ok, err := part.Position()
	if err != nil {
		return err
	}
	rows := map[string][]byte{}
	err = part.Rows(func(key, row []byte) error { rows[string(key)] = bytes.Clone(row); return nil })
	if err != nil {
		return err
	}
	l := a.Logs[s.Changelog][part.Number()]
	if ok || len(rows) > 0 {
		f.Partitions++
		f.Rows += len(rows)
		f.Behind += l.End - pos.Offset
	}
	if !ok { // rows without a position are cleared before use
		pos.Offset = 0
	}
	if pos.Offset > l.End {
		return fmt.Errorf("position %d is past the changelog's end, %d", pos.Offset, l.End)
	}
	if pos.Offset < l.Start {
		return nil // it will be rebuilt
	}
	return errors.Join(checkRows(rows, l, pos.Offset, a.closed(s, part.Number())), a.checkReplay(s, part.Number(), rows, pos.Offset))
}

// checkRows checks that each row has its committed value at position or a later one.
func checkRows(rows map[string][]byte, l Log, position int64, closed func(string, []byte) bool) error {
	then := fold(l.Records, position)
	ever, later := map[string][][]byte{}, map[string][][]byte{}
	for _, rec := range l.Records {
		k := string(rec.Key)
		ever[k] = append(ever[k], rec.Value)
		if rec.Offset >= position {
			later[k] = append(later[k], rec.Value)
		}
	}
	is := func(row []byte) func([]byte) bool {
		return func(v []byte) bool { return v != nil && bytes.Equal(v, row) }
	}
	var errs []error
	for k, row := range rows {
		if was, ok := then[k]; ok && bytes.Equal(was, row) || slices.ContainsFunc(later[k], is(row)) {
			continue
		}
		if l.Start > 0 && closed(k, row) {
			continue // its records may have been deleted
		}
		if !slices.ContainsFunc(ever[k], is(row)) {
			errs = append(errs, fmt.Errorf("position %d of [%d..%d): row %q has uncommitted value %q; committed values are %q",
				position, l.Start, l.End, k, row, ever[k]))
		} else if !closed(k, row) {
			errs = append(errs, fmt.Errorf("position %d: row %q has stale value %q; want %q or one of the later values %q",
				position, k, row, then[k], later[k]))
		}
	}
	for k, was := range then {
		if _, ok := rows[k]; !ok && !closed(k, was) && !slices.ContainsFunc(later[k], func(v []byte) bool { return v == nil || closed(k, v) }) {
			errs = append(errs, fmt.Errorf("position %d: row %q is missing; want %q", position, k, was))
		}
	}
	return limited(errs)
}

// checkReplay checks that replaying the changelog from position onto rows yields the committed state.
func (a *Audit) checkReplay(s Store, partition int32, rows map[string][]byte, position int64) error {
	l, closed := a.Logs[s.Changelog][partition], a.closed(s, partition)
	now := maps.Clone(rows)
	for _, rec := range l.Records {
		if rec.Offset < position {
			continue
		}
		if rec.Value == nil {
			delete(now, string(rec.Key))
		} else {
			now[string(rec.Key)] = rec.Value
		}
	}
	maps.DeleteFunc(now, closed)
	want := a.Rows(s, partition)
	var errs []error
	for k, v := range want {
		if got, ok := now[k]; !ok || !bytes.Equal(got, v) {
			errs = append(errs, fmt.Errorf("after replay from position %d: row %q is %q, want %q", position, k, got, v))
		}
	}
	for k, v := range now {
		if _, ok := want[k]; !ok {
			errs = append(errs, fmt.Errorf("after replay from position %d: uncommitted row %q with value %q", position, k, v))
		}
	}
	return limited(errs)
}

// limited joins the first few errors.
func limited(errs []error) error {
	const most = 3
	if n := len(errs); n > most {
		errs = append(errs[:most], fmt.Errorf("and %d more", n-most))
	}
	return errors.Join(errs...)
}

// Aborted returns the number of aborted changelog records.
func (a *Audit) Aborted() (n int) {
	for _, logs := range a.Logs {
		for _, l := range logs {
			n += l.Aborted
		}
	}
	return n
}
