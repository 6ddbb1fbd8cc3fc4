package debezium

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/stream"
)

// redrivenHeader marks a redriven dead letter, also after a repartition topic.
const redrivenHeader = "weir.dlq.redriven"

// withGuardHeaders returns the headers with which a record passes the repartition topic.
func withGuardHeaders[K, V any](r stream.Record[*eventKey[K], *envelope[V]], finder *unitFinder) stream.Headers {
	if r.Key == nil { // the next operator rejects it
		return r.Headers
	}
	var p position
	var row rawObject
	if !r.Deleted {
		p, row = r.Value.position, r.Value.raw
	}
	if header := finder.header(r.Key.raw, row); header != nil {
		r.Headers = r.Headers.With(unitsHeader, header)
	}
	return Position{p}.AddTo(r.Headers, r.Origin.Partition, r.Time.UnixMilli())
}

// A newestGuard drops the records that a newer one of their key has overtaken. That happens when a key moves to another partition, because
// its schema or a column's name has changed its bytes, or the topic has gained partitions. It checks the units of the others.
type newestGuard[K, V any] struct {
	histories *historyStore[K]
	units     *unitCheck[K]
}

// addGuard passes rows through a newestGuard with the given name.
func addGuard[K, V any](top *stream.Topology, rows stream.Stream[K, V], name string, finder *unitFinder) stream.Stream[K, V] {
	guarded := rows.Process(name, func(op *stream.Operator) *newestGuard[K, V] {
		return &newestGuard[K, V]{newHistoryStore[K](op), newUnitCheck[K](op, name, finder)}
	})
	graph.Of(top).DeclareGuard(name)
	for _, variable := range append(deletedVariables[:], unitsVariable) {
		top.PlaceEntries(name+"."+variable, func(key K) K { return key })
	}
	return guarded
}

// Load implements callhooks.Loader.
func (g *newestGuard[K, V]) Load(callhooks.Key) { g.units.load() }

// Process implements stream.Processor.
func (g *newestGuard[K, V]) Process(ctx *stream.Context[V], r stream.Record[K, V]) error {
	if p, ok := decodePosition(r.Headers.Get(positionHeader)); ok { // a record without a position counts as the newest
		history, now := g.histories.take(r.Key), ctx.Now()
		isRedriven := r.Headers.Get(redrivenHeader) != nil
		outcome := history.add(p, r.Deleted, isRedriven, now)
		g.histories.put(r.Key, history)
		g.histories.sweep(now)
		if outcome == older {
			callhooks.Of(ctx).DropOlder()
		}
		if outcome != newest {
			return nil
		}
		if err := g.units.check(r.Key, r.Headers.Get(unitsHeader)); err != nil {
			return err
		}
		ctx.SetHeaders(withoutGuardHeaders(r.Headers))
	}
	if r.Deleted {
		ctx.Delete()
	} else {
		ctx.Emit(r.Value)
	}
	return nil
}

func withoutGuardHeaders(all stream.Headers) (others stream.Headers) {
	for _, h := range all {
		if h.Key != positionHeader && h.Key != unitsHeader {
			others = append(others, h)
		}
	}
	return others
}

// A keyHistory outlives its row, which an older event would otherwise bring back. The tags are part of the state format.
type keyHistory struct {
	Newest    *position `msgpack:"n"`
	Deleting  []int32   `msgpack:"d,omitempty"` // the partitions in which the key's last record is a delete event
	DeletedAt *int64    `msgpack:"a,omitempty"` // when the job deleted the row, in ms; nil while it exists
}

// An outcome says how a record relates to the earlier ones of its key.
type outcome int

const (
	newest outcome = iota
	older
	redundant // a tombstone, whose delete event has been judged by a more exact position
)

func (h *keyHistory) add(p position, deletes, isRedriven bool, now time.Time) outcome {
	hasOnlyTimestamp := p == position{Partition: p.Partition, Sent: p.Sent}
	if i := slices.Index(h.Deleting, p.Partition); i >= 0 {
		h.Deleting = slices.Delete(h.Deleting, i, i+1)
		if deletes && hasOnlyTimestamp {
			return redundant
		}
	}
	if deletes && !hasOnlyTimestamp {
		h.Deleting = append(h.Deleting, p.Partition)
	}
	if h.Newest != nil && p.precedes(*h.Newest, isRedriven) {
		return older
	}
	h.Newest, h.DeletedAt = &p, nil
	if deletes {
		h.DeletedAt = new(now.UnixMilli())
	}
	return newest
}
