package inventory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A Log is the topic of an inventory. All its records have one key, so that
// compaction leaves the last.
//
// Instances may write at the same time. The log's order decides: a record counts
// only if who wrote it had read the one that counted before. Who wrote reads again,
// and sees what came of it. What does not count may be the last record, and then all
// that compaction leaves, should its writer die before it has read again, and nobody
// start for as long as a segment is written to (a week, by default).
type Log struct {
	Topic   string
	Options []kgo.Opt // of clients
}

const (
	patience = 30 * time.Second // for brokers to answer
	key      = "inventory"
)

// Read returns the inventory that counts, nil if there is none yet, and how far the
// log was read. stale is who wrote the last record, if that does not count.
func (l *Log) Read(ctx context.Context) (inv *Inventory, end int64, stale string, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	from := map[string]map[int32]kgo.Offset{l.Topic: {0: kgo.NewOffset().AtStart()}}
	client, err := kgo.NewClient(append(l.Options[:len(l.Options):len(l.Options)], kgo.ConsumePartitions(from), kgo.KeepControlRecords())...)
	if err != nil {
		return nil, 0, "", err
	}
	defer client.Close()
	start, end, err := l.bounds(ctx, kadm.NewClient(client))
	if err != nil || start == end {
		return nil, end, "", err
	}
	at := int64(-1) // of the record that counts
	for next := start; next < end; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, 0, "", fmt.Errorf("cannot read topic %s: %w", l.Topic, err)
		}
		for _, r := range fetches.Records() {
			if next = r.Offset + 1; r.Offset >= end || r.Attrs.IsControl() {
				continue
			}
			read, err := decode(l.Topic, r.Value)
			if err != nil {
				return nil, 0, "", err
			}
			if stale = read.By; at < read.Read {
				inv, at, stale = read, r.Offset, ""
			}
		}
	}
	return inv, end, stale, nil
}

func (l *Log) bounds(ctx context.Context, admin *kadm.Client) (start, end int64, err error) {
	starts, serr := admin.ListStartOffsets(ctx, l.Topic)
	ends, eerr := admin.ListEndOffsets(ctx, l.Topic)
	if err := errors.Join(serr, eerr); err != nil {
		return 0, 0, fmt.Errorf("topic %s: cannot read its bounds: %w", l.Topic, err)
	}
	if err := errors.Join(starts.Error(), ends.Error()); err != nil {
		return 0, 0, fmt.Errorf("topic %s: cannot read its bounds: %w", l.Topic, err)
	}
	first, _ := starts.Lookup(l.Topic, 0)
	last, _ := ends.Lookup(l.Topic, 0)
	return first.Offset, last.Offset, nil
}

// write appends an inventory made of what had been read up to end.
func (l *Log) write(ctx context.Context, inv *Inventory, end int64, by string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	inv = inv.clone()
	inv.Layout, inv.Read, inv.By = layout, end, by
	value, err := json.Marshal(inv)
	if err != nil {
		return err
	}
	// An idempotent producer does not give a record up whose fate is not known, however long brokers are away. To write it
	// twice does no harm.
	client, err := kgo.NewClient(append(l.Options[:len(l.Options):len(l.Options)], kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite())...)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: l.Topic, Key: []byte(key), Value: value}).FirstErr(); err != nil {
		return fmt.Errorf("cannot write to topic %s: %w", l.Topic, err)
	}
	return nil
}

// tries is how often Update begins again since others were quicker: each time one of
// them has come through.
const tries = 100

// Update reads the inventory, hands it to change, which gets nil if there is none, and
// writes what that returns, until it counts. An error of change leaves it as it is.
// wrote reports whether what counts was written by this call.
func (l *Log) Update(ctx context.Context, change func(*Inventory) (*Inventory, error)) (inv *Inventory, wrote bool, err error) {
	by := ""
	for range tries {
		has, end, stale, err := l.Read(ctx)
		if err != nil {
			return nil, false, err
		}
		next, refused := change(has)
		if refused != nil {
			next = has
		}
		// Who finds at first what does not count at the end may be the only one who
		// can mend it; later on, whoever wrote it does.
		mend := stale != "" && (by == "" || by == stale)
		if !mend && (refused != nil || has.same(next)) {
			return has, has != nil && has.By == by, refused
		}
		by = uuid.NewString()
		if err := l.write(ctx, next, end, by); err != nil && !mistaken(err) {
			return has, false, errors.Join(refused, err)
		}
	}
	return nil, false, fmt.Errorf("topic %s: other instances change what it says without end", l.Topic)
}

// mistaken reports whether a broker does not know the producer, or takes it for
// another. The next write has one of its own; whether this one was made after all,
// the log says.
func mistaken(err error) bool {
	for _, no := range []error{
		kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.UnknownProducerID, kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerIDMapping,
		kerr.InvalidTxnState, kerr.TransactionAbortable, kerr.ConcurrentTransactions,
	} {
		if errors.Is(err, no) {
			return true
		}
	}
	return false
}
