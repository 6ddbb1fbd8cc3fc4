package debezium

import (
	"slices"

	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// withPosition returns the headers with which a record passes the repartition topic.
func withPosition[K, V any](r stream.Record[*K, *envelope[V]]) stream.Headers {
	var p position
	if !r.Deleted {
		p = r.Value.position
	}
	p.Partition, p.Sent = r.Origin.Partition, r.Time.UnixMilli()
	return r.Headers.With(positionHeader, p.encode())
}

// A newestGuard drops the records that a newer one of their key has overtaken. That happens when a key moves to another partition, because
// its schema or a column's name has changed its bytes, or the topic has gained partitions.
type newestGuard[K, V any] struct{ history *state.Value[keyHistory] }

func newNewestGuard[K, V any](op *stream.Operator) *newestGuard[K, V] {
	return &newestGuard[K, V]{op.Value[keyHistory]("history")}
}

// Process implements stream.Processor.
func (g *newestGuard[K, V]) Process(ctx *stream.Context[V], r stream.Record[K, V]) error {
	if p, ok := decodePosition(r.Headers.Get(positionHeader)); ok { // earlier versions of Weir have written records without one
		history, _ := g.history.Get()
		outcome := history.add(p, r.Deleted)
		g.history.Set(history)
		if outcome == older {
			callhooks.Of(ctx).DropOlder()
		}
		if outcome != newest {
			return nil
		}
		ctx.SetHeaders(withoutPosition(r.Headers))
	}
	if r.Deleted {
		ctx.Delete()
	} else {
		ctx.Emit(r.Value)
	}
	return nil
}

func withoutPosition(all stream.Headers) (others stream.Headers) {
	for _, h := range all {
		if h.Key != positionHeader {
			others = append(others, h)
		}
	}
	return others
}

// A keyHistory outlives its row, which an older event would otherwise bring back. The tags are part of the state format.
type keyHistory struct {
	Newest   *position `msgpack:"n"`
	Deleting []int32   `msgpack:"d,omitempty"` // the partitions in which the key's last record is a delete event
}

// An outcome says how a record relates to the earlier ones of its key.
type outcome int

const (
	newest outcome = iota
	older
	redundant // a tombstone, whose delete event has been judged by a more exact position
)

func (h *keyHistory) add(p position, deletes bool) outcome {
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
	if h.Newest != nil && p.precedes(*h.Newest) {
		return older
	}
	h.Newest = &p
	return newest
}
