package topogen

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/stream"
)

// stream builds a node whose output is a stream.
func (b *builder) stream(n node) records {
	switch n.Op {
	case batch.Stream, batch.Cut:
		t, opts := b.source(n)
		s := b.top.Stream(t, opts...)
		if b.Ending == batch.Heartbeat {
			heartbeat := b.heartbeat()
			return s.Filter(func(v int64) bool { return v != heartbeat })
		}
		return s
	case batch.Filter, batch.Map, batch.TryMap, batch.FlatMap, batch.DeleteWhen, batch.Peek, batch.Split:
		return stateless(n, b.streams[n.In[0]])
	case batch.Merge:
		return b.streams[n.In[0]].Merge(b.streams[n.In[1]])
	case batch.Rekey, batch.Repartition, batch.MapAsync, batch.MapDurable:
		return b.moved(n, b.streams[n.In[0]])
	case batch.Deduplicate, batch.LatestVersion, batch.Newest, batch.ProcessState, batch.ProcessTimer:
		return b.keyed(n, b.streams[n.In[0]])
	case batch.Watchdog:
		return lastBeforeTimeout(n, b.streams[n.In[0]])
	case batch.SortByTime:
		sorted, late := b.streams[n.In[0]].SortByTime(n.name, millis(n.Grace))
		if n.Variant == 0 {
			return sorted
		}
		discard(sorted)
		return late
	case batch.Changes:
		return changes(n, b.tables[n.In[0]])
	case batch.Forever:
		return forever(n, b.grouped(n, 0))
	case batch.Join:
		return joinStreams(n, b.streams[n.In[0]], b.streams[n.In[1]])
	case batch.JoinTable, batch.JoinAsOf, batch.JoinGlobal:
		return b.lookUp(n, b.streams[n.In[0]])
	case batch.Updates:
		return b.tables[n.In[0]].Updates()
	case batch.Every:
		return b.tables[n.In[0]].Updates(stream.Every(n.name, millis(n.A)))
	}
	return b.windowOutput(n)
}

var errRejected = errors.New("rejected")

func stateless(n node, s records) records {
	byRecord := n.is(1, 2)
	expand := func(v int64) iter.Seq[int64] { return slices.Values(batch.Expanded(v)) }
	try := func(v int64) (int64, error) {
		if !batch.Keeps(v) {
			return 0, errRejected
		}
		return v, nil
	}
	switch {
	case n.Op == batch.Filter && byRecord:
		return s.FilterRecord(func(r record) bool { return r.Deleted || batch.Keeps(r.Value) })
	case n.Op == batch.Filter:
		return s.Filter(batch.Keeps)
	case n.Op == batch.Map && byRecord:
		return s.MapRecord(onRecord(batch.Mapped))
	case n.Op == batch.Map:
		return s.Map(batch.Mapped)
	case n.Op == batch.TryMap && byRecord:
		return s.OnError(stream.Skip()).TryMapRecord(func(r record) (int64, error) { return try(r.Value) })
	case n.Op == batch.TryMap:
		return s.OnError(stream.Skip()).TryMap(try)
	case n.Op == batch.FlatMap && byRecord: // FlatMapRecord cannot forward a tombstone
		present, deleted := s.FilterRecord(func(r record) bool { return !r.Deleted }), s.FilterRecord(func(r record) bool { return r.Deleted })
		return present.FlatMapRecord(onRecord(expand)).Merge(deleted)
	case n.Op == batch.FlatMap:
		return s.FlatMap(expand)
	case n.Op == batch.DeleteWhen:
		return s.DeleteWhen(func(v int64) bool { return !batch.Keeps(v) })
	case n.Op == batch.Peek && byRecord:
		return s.SetHeaders(func(r record) stream.Headers { return r.Headers.With("seen", []byte(n.name)) })
	case n.Op == batch.Peek:
		return s.Peek(func(record) {}).OfType[int64]()
	}
	sides := [2]records{}
	sides[0], sides[1] = s.Split(batch.Keeps)
	discard(sides[1-n.Variant])
	return sides[n.Variant]
}

// RetryWait is the backoff after the failed first attempt of some MapDurable calls.
const RetryWait = 50 * time.Millisecond

// moved builds the operators whose output arrives later than their input.
func (b *builder) moved(n node, s records) records {
	switch {
	case n.Op == batch.Rekey:
		return s.SelectKey(keyOf(n)).Repartition(n.name, b.resized...)
	case n.Op == batch.Repartition:
		return s.Repartition(n.name, b.resized...)
	case n.Op == batch.MapAsync && n.is(1, 2):
		return s.MapAsyncRecord(3, func(_ context.Context, r record) (int64, error) { return batch.Mapped(r.Value), nil })
	case n.Op == batch.MapAsync:
		return s.MapAsync(3, func(_ context.Context, v int64) (int64, error) { return batch.Mapped(v), nil })
	case n.is(3, 5): // it may delay records in the same ways as MapDurable
		return heldUntilCommit(s)
	}
	var tried sync.Map
	return s.OnError(stream.Fail().Retry(100, RetryWait)).MapDurable(n.name, 4, func(ctx context.Context, r record) (int64, error) {
		if _, again := tried.LoadOrStore(stream.IdempotencyKey(ctx), true); !again && batch.ID(r.Value) == 0 {
			return 0, errRejected
		}
		return r.Value, nil
	})
}

func (b *builder) keyed(n node, s records) records {
	present := func(r record) bool { return !r.Deleted } // the Record variants do not drop tombstones
	id := func(r record) (int64, error) { return batch.ID(r.Value), nil }
	switch {
	case n.Op == batch.Deduplicate && n.is(1, 2):
		return s.FilterRecord(present).DeduplicateRecord(n.name, id, millis(n.A))
	case n.Op == batch.Deduplicate:
		return s.Deduplicate(n.name, batch.ID, millis(n.A))
	case n.Op == batch.Newest:
		return s.Newest(n.name, millis(n.A))
	case n.Op == batch.ProcessState:
		return runningSum(n, s)
	case n.Op == batch.ProcessTimer:
		return b.delayedSums(n, s)
	}
	sides := [2]records{}
	if n.is(1, 2) {
		sides[0], sides[1] = s.FilterRecord(present).LatestVersionRecord(n.name, id, n.ttl()...)
	} else {
		sides[0], sides[1] = s.LatestVersion(n.name, batch.ID, n.ttl()...)
	}
	discard(sides[1-n.Variant])
	return sides[n.Variant]
}

func joinStreams(n node, left, right records) records {
	w := join.Between(millis(n.A), millis(n.B)).Grace(millis(n.Grace))
	if n.keeps(batch.KeepTime) {
		w = w.KeepTime(join.Left)
	}
	switch n.Variant &^ batch.KeepTime {
	case batch.Unbounded:
		w = join.Forever()
	case batch.KeepLeft:
		return left.LeftJoin(n.name, right, w, leftOuter)
	case batch.KeepLeft | batch.Where:
		return left.LeftJoinWhere(n.name, right, w, batch.Matches, leftOuter)
	case batch.KeepLeft | batch.KeepRight:
		return left.OuterJoin(n.name, right, w, batch.Pair)
	case batch.KeepLeft | batch.KeepRight | batch.Where:
		return left.OuterJoinWhere(n.name, right, w, batch.Matches, batch.Pair)
	}
	return left.Join(n.name, right, w, inner)
}

func (b *builder) lookUp(n node, s records) records {
	isLeft, other := n.keeps(batch.KeepLeft), n.In[1]
	switch {
	case n.Op == batch.JoinTable && isLeft:
		return s.LeftJoinTable(b.tables[other], leftOuter)
	case n.Op == batch.JoinTable:
		return s.JoinTable(b.tables[other], inner)
	case n.Op == batch.JoinGlobal && n.is(1, 3):
		return joinInProcessor(n, s, b.globals[other])
	case n.Op == batch.JoinGlobal && n.is(1, 2) && isLeft:
		return s.LeftJoinGlobalRecord(b.globals[other], onRecord(keyOf(n)), func(r record, row *int64) int64 { return leftOuter(r.Value, row) })
	case n.Op == batch.JoinGlobal && n.is(1, 2):
		return s.JoinGlobalRecord(b.globals[other], onRecord(keyOf(n)), func(r record, row int64) int64 { return inner(r.Value, row) })
	case n.Op == batch.JoinGlobal && isLeft:
		return s.LeftJoinGlobal(b.globals[other], keyOf(n), leftOuter)
	case n.Op == batch.JoinGlobal:
		return s.JoinGlobal(b.globals[other], keyOf(n), inner)
	}
	versions := b.streams[other].ToVersionedTable(n.name+"-versions", millis(n.Grace+n.A))
	if isLeft {
		return s.LeftJoinAsOf(n.name, versions, millis(n.Grace), leftOuter)
	}
	return s.JoinAsOf(n.name, versions, millis(n.Grace), inner)
}
