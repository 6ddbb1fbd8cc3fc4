package stream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
)

// Into lets a database hold the stream: each record counts there exactly once, whatever crashes, is paused or is away.
//
// Records are written to a log in Kafka, called name, in the transaction that also commits what they were made of. From there,
// and a moment later, they are written to the database in batches, each with its position in the log in one transaction of the
// database's. So the database never holds what was not committed, and a crash leaves nothing in doubt: its position tells
// where to go on. While the database is away, processing goes on until much waits in the log.
//
// What the database refuses (see [Database]) is tried alone, and then meets the stream's error policy, whose Retry holds up the
// records behind it. A dead letter is written before the database passes its record: it may come twice, and never not at all.
// With AtLeastOnce, records may count more than once in the database too.
func (s Stream[K, V]) Into[_ OnDemand](name string, db Database[K, V], opts ...IntoOption) {
	top := s.h.top
	n := top.graph.Add(graph.Database, "into", name, s.h.at.node)
	if name == "" {
		top.graph.Fail(n, graph.ValidName(name))
	}
	var o intoSettings
	for _, opt := range opts {
		opt(&o)
	}
	n.KeepLog, n.WindowLost = o.keep, false
	n.Check = func(n *graph.Node) error {
		key, kerr := serdeOf[K](top)
		value, verr := valueSerdeOf[V](top)
		err := errors.Join(kerr, verr)
		if db == nil {
			err = errors.Join(err, errors.New("the database is nil"))
		}
		if o.keep < 0 {
			err = errors.Join(err, fmt.Errorf("KeepLog is %v", o.keep))
		}
		if err != nil {
			return err
		}
		n.Key, n.Value = serde.Describe(key), serde.Describe(value)
		n.Database = &flow.Database{Check: db.Check, Claim: holder[K, V]{n, db, key, value}.claim}
		return nil
	}
	attach(s.h.at, n, func(task *flow.Task) (flow.Push[K, V], error) {
		topic, err := task.Out.Topic(task.App + "-" + name + "-changelog")
		if err != nil {
			return nil, fmt.Errorf("into %s: %w", name, err)
		}
		key, _ := serdeOf[K](top)
		value, _ := valueSerdeOf[V](top)
		into := &operator.Into[K, V]{Sink: operator.Sink[K, V]{Node: int32(n.ID), Policy: n.Policy, Key: key, Value: value, Topic: topic}}
		return into.Push, nil
	})
}

// An IntoOption configures Into.
type IntoOption func(*intoSettings)

type intoSettings struct{ keep time.Duration }

// KeepLog keeps records in the log for d after they were written, though the database holds them: a database that is set back
// to a backup of that time is then brought up to date again. Otherwise they are deleted, and the app refuses to go on with a
// database that lacks some.
func KeepLog(d time.Duration) IntoOption { return func(o *intoSettings) { o.keep = d } }

// A holder hands a log to the database that holds it.
type holder[K, V any] struct {
	node  *graph.Node
	db    Database[K, V]
	key   serde.Serde[K]
	value serde.Serde[V]
}

func (h holder[K, V]) claim(ctx context.Context, topic, id string, partition int32) (*flow.Claim, error) {
	claim, err := h.db.Claim(ctx, Log{Topic: topic, ID: id, Partition: partition})
	if err != nil {
		return nil, err
	}
	return &flow.Claim{Position: claim.Position, Apply: func(ctx context.Context, recs []*kgo.Record, position int64) error {
		records := make([]Record[K, V], 0, len(recs))
		for _, rec := range recs {
			r, err := h.decode(rec)
			if err != nil {
				where := flow.Context{Source: rec}
				return &flow.RecordError{Operator: h.node.Name, Where: where.Where(), Err: err}
			}
			records = append(records, r)
		}
		return h.db.Apply(ctx, claim, records, position)
	}}, nil
}

// decode returns a record as it was when it was written to the log.
func (h holder[K, V]) decode(rec *kgo.Record) (r Record[K, V], err error) {
	var c flow.Context
	if err := c.ReadEntry(rec); err != nil {
		return r, err
	}
	var k K
	var v V
	if !c.NullKey {
		if k, err = h.key.Decode(rec.Key); err != nil {
			return r, fmt.Errorf("cannot decode the key: %w", err)
		}
	}
	if !c.Deleted {
		if v, err = h.value.Decode(rec.Value); err != nil {
			return r, fmt.Errorf("cannot decode the value: %w", err)
		}
	}
	return recordOf(&c, k, v), nil
}
