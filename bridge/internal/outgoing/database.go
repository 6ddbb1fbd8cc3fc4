// Package outgoing adapts a broker that can neither store a position nor accept a batch atomically to stream.Database.
package outgoing

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/internal/data/nullkeys"
	"github.com/weirstream/weir/stream"
)

// A Broker sends messages. Its methods are called concurrently for different partitions.
type Broker interface {
	// Check is [stream.Database.Check].
	Check(ctx context.Context) error
	// Send sends the messages of one log partition, and returns nil if the broker has durably accepted all. With an error it may
	// return which of them were accepted. A permanent error means that the broker rejects at least one message.
	Send(ctx context.Context, partition int32, messages []mapping.Message) (accepted []bool, err error)
}

// Database returns an at-least-once target that sends records to broker.
func Database[K, V any](broker Broker, encoder mapping.Encoder[K, V]) stream.Database[K, V] {
	return &database[K, V]{broker: broker, encoder: encoder, seed: maphash.MakeSeed(), accepted: map[stream.Log]fingerprints{}}
}

type database[K, V any] struct {
	broker  Broker
	encoder mapping.Encoder[K, V]
	seed    maphash.Seed

	// accepted holds the messages of failed batches that the broker accepted nevertheless, at most one batch per log. Weir offers them
	// again when it retries or splits the batch, which would otherwise repeat each of them up to a dozen times.
	mu       sync.Mutex
	accepted map[stream.Log]fingerprints
}

// fingerprints maps log offsets to hashes of messages. The offset alone is not enough, because Kafka reuses offsets after log truncation.
type fingerprints map[int64]uint64

func (d *database[K, V]) Check(ctx context.Context) error {
	if err := d.encoder.Check(); err != nil {
		return err
	}
	return d.broker.Check(ctx)
}

func (d *database[K, V]) Claim(_ context.Context, log stream.Log) (stream.Claim, error) {
	return stream.Claim{Log: log, Position: stream.PositionInKafka}, d.encoder.Check()
}

func (d *database[K, V]) Apply(ctx context.Context, claim stream.Claim, records []stream.Record[K, V], position int64) error {
	offsets := stream.LogOffsets(ctx)
	if len(offsets) != len(records) {
		return errors.New("the records have no log offsets, which Stream.Into supplies; pass the bridge to Stream.Into, " +
			"and if your own type wraps the bridge, do not add or remove records in it")
	}
	known := d.take(claim.Log)
	defer d.put(claim.Log, known)
	messages, pending := make([]mapping.Message, 0, len(records)), make([]int64, 0, len(records))
	keyless := nullkeys.Of(ctx)
	for i, r := range records {
		_, hadNoKey := slices.BinarySearch(keyless, i)
		m, err := d.encode(r, claim.Log.MessageID(offsets[i]), hadNoKey)
		if err != nil {
			return err
		}
		if sum, ok := known[offsets[i]]; !ok || sum != d.fingerprint(m) {
			messages, pending = append(messages, m), append(pending, offsets[i])
		}
	}
	if len(messages) > 0 {
		if accepted, err := d.broker.Send(ctx, claim.Log.Partition, messages); err != nil {
			for i, ok := range accepted {
				if ok {
					known[pending[i]] = d.fingerprint(messages[i])
				}
			}
			return err
		}
	}
	maps.DeleteFunc(known, func(offset int64, _ uint64) bool { return offset <= position })
	return nil
}

func (d *database[K, V]) encode(r stream.Record[K, V], id string, hadNoKey bool) (mapping.Message, error) {
	if hadNoKey && d.encoder.KeepsNullKeys && reflect.ValueOf(new(r.Key)).Elem().IsZero() { // a wrapper may have set a key
		return d.encoder.MessageWithKey(r, id, nil)
	}
	return d.encoder.Message(r, id)
}

// take removes and returns the fingerprints of a log, so that the caller can use them without the lock.
func (d *database[K, V]) take(log stream.Log) fingerprints {
	d.mu.Lock()
	defer d.mu.Unlock()
	known := d.accepted[log]
	if delete(d.accepted, log); known == nil {
		known = fingerprints{}
	}
	return known
}

func (d *database[K, V]) put(log stream.Log, known fingerprints) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(known) > 0 {
		d.accepted[log] = known
	}
}

// fingerprint hashes the body and the headers, which include the key and the timestamp.
func (d *database[K, V]) fingerprint(m mapping.Message) uint64 {
	var h maphash.Hash
	h.SetSeed(d.seed)
	for _, header := range m.Headers {
		maphash.WriteComparable(&h, [2]int{len(header.Key), len(header.Value)})
		h.WriteString(header.Key)
		h.Write(header.Value)
	}
	h.Write(m.Body)
	return h.Sum64()
}
