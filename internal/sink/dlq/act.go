package dlq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	clients "github.com/weirstream/weir/internal/kafka/client"
)

// transactionalID is that of whoever acts on a dead-letter topic: there can be
// one at a time.
func transactionalID(topic string) string { return "streamrun-dlq-" + topic }

// Limits of one transaction.
const (
	maxLetters = 1000
	maxBytes   = 8 << 20
)

// An Actor acts on the letters of a topic. It is the only one, as long as
// nothing it does fails.
type Actor struct {
	*Topic
	Done int // letters that were acted on, committed

	producer *kgo.Client
	guard    *clients.TxnGuard
	batch    []*kgo.Record
	closed   map[int32][]int64
	bytes    int
	count    int
	why      string
}

// Begin takes the topic over from whoever acted on it before, whose open
// transaction is aborted, and looks at it then: nothing can come in between. why
// is what will happen to the letters that are closed. The producer is made like
// client, which must place records by hand. End must be called.
func Begin(ctx context.Context, client *kgo.Client, topic, why string) (*Actor, error) {
	catalog := clients.NewCatalog(kadm.NewClient(client))
	guard := clients.NewTxnGuard()
	producer, err := kgo.NewClient(append(slices.Clone(client.Opts()), kgo.WithHooks(guard),
		kgo.TransactionalID(transactionalID(topic)), kgo.ProducerBatchMaxBytesFn(catalog.MaxBytes))...)
	if err != nil {
		return nil, err
	}
	if _, _, err = producer.ProducerID(ctx); err != nil {
		producer.Close()
		return nil, fmt.Errorf("cannot begin to act on topic %s: %w", topic, err)
	}
	if err := awaitStable(ctx, kadm.NewClient(client), topic); err != nil {
		producer.Close()
		return nil, err
	}
	t, err := openWith(ctx, client, catalog, topic)
	if err == nil {
		_, err = catalog.Topic(topic) // for the producer, which asks the catalog how much it takes
	}
	if err != nil {
		producer.Close()
		return nil, err
	}
	return &Actor{Topic: t, producer: producer, guard: guard, closed: map[int32][]int64{}, why: why}, nil
}

// End gives up what was not committed.
func (a *Actor) End() { a.producer.Close() }

// Close closes a letter, and writes records in the same transaction. Letters
// come in the order of their offsets.
func (a *Actor) Close(ctx context.Context, l *Letter, records ...*kgo.Record) error {
	if l.Status != "" {
		return fmt.Errorf("dead letter %v was %s already", l.ID, l.Status)
	}
	a.batch = append(a.batch, records...)
	a.closed[l.ID.Partition] = append(a.closed[l.ID.Partition], l.ID.Offset)
	a.count++
	for _, r := range records {
		a.bytes += len(r.Key) + len(r.Value) + 200
	}
	if a.count >= maxLetters || a.bytes >= maxBytes {
		return a.Commit(ctx)
	}
	return nil
}

// Commit makes what was closed final.
func (a *Actor) Commit(ctx context.Context) error {
	if a.count == 0 {
		return nil
	}
	for p, offsets := range a.closed {
		a.batch = append(a.batch, &kgo.Record{Topic: a.Name, Partition: p, Timestamp: time.Now(), Headers: []kgo.RecordHeader{
			{Key: markHeader, Value: []byte(a.why)}, {Key: offsetsHeader, Value: []byte(rangesOf(offsets))},
		}})
	}
	if err := a.guard.Begin(ctx, a.producer); err != nil {
		return fmt.Errorf("topic %s: cannot begin a transaction; run the command again for the remaining dead letters: %w", a.Name, err)
	}
	err := a.producer.ProduceSync(ctx, a.batch...).FirstErr()
	end := kgo.TryCommit
	if err != nil {
		end = kgo.TryAbort
	}
	if eerr := a.producer.EndTransaction(ctx, end); eerr != nil {
		err = errors.Join(err, eerr)
	}
	switch {
	case errors.Is(err, kerr.InvalidProducerEpoch), errors.Is(err, kerr.ProducerFenced):
		return fmt.Errorf("another streamrun acts on topic %s now; what it has not done, do again later: %w", a.Name, err)
	case err != nil:
		return fmt.Errorf("what was not committed was not done; do it again: %w", err)
	}
	for p, offsets := range a.closed {
		for _, o := range offsets {
			a.marks[p] = append(a.marks[p], mark{span{o, o}, a.why})
		}
		slices.SortFunc(a.marks[p], func(x, y mark) int { return int(min(max(x.from-y.from, -1), 1)) })
	}
	a.Done += a.count
	a.batch, a.closed, a.bytes, a.count = nil, map[int32][]int64{}, 0, 0
	return nil
}

// Edit is the letter that replaces l, with another value and perhaps key.
func (l *Letter) Edit(dlq string, key, value []byte, now time.Time) *kgo.Record {
	headers := slices.Clone(l.Headers)
	add := func(key, value string) {
		if value != "" {
			headers = append(headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
		}
	}
	add(flow.HeaderApp, l.App)
	add(flow.HeaderOperator, l.Operator)
	add(flow.HeaderReason, l.Reason)
	add(flow.HeaderError, l.Error)
	add(flow.HeaderStack, l.Stack)
	add(flow.HeaderWindow, l.Window)
	add(flow.HeaderAttempts, strconv.Itoa(l.Attempts))
	add(flow.HeaderFirstSeen, strconv.FormatInt(l.FirstSeen.UnixMilli(), 10))
	if o := l.Origin; o != nil {
		add(flow.HeaderTopic, o.Topic)
		add(flow.HeaderPartition, strconv.Itoa(int(o.Partition)))
		add(flow.HeaderOffset, strconv.FormatInt(o.Offset, 10))
		add(flow.HeaderTime, strconv.FormatInt(o.Time.UnixMilli(), 10))
	}
	add(flow.HeaderRoute, l.Route)
	add(flow.HeaderOrigin, l.First)
	add(editedHeader, strconv.FormatInt(now.UnixMilli(), 10))
	return &kgo.Record{Topic: dlq, Partition: l.ID.Partition, Key: key, Value: value, Headers: headers, Timestamp: now}
}

// Trim deletes the heads of partitions in which nothing is open any more, and with
// them the marks that it has written.
func (a *Actor) Trim(ctx context.Context) (err error) {
	if a.start, a.end, err = a.bounds(ctx); err != nil {
		return err
	}
	open := map[int32]int64{} // the first of each partition
	err = a.Each(ctx, func(l *Letter) error {
		if _, ok := open[l.ID.Partition]; !ok && l.Status == "" {
			open[l.ID.Partition] = l.ID.Offset
		}
		return nil
	})
	if err != nil {
		return err
	}
	before := kadm.Offsets{}
	for p, end := range a.end {
		at, ok := open[p]
		if !ok {
			at = end
		}
		if at > a.start[p] {
			before.AddOffset(a.Name, p, at, -1)
		}
	}
	if len(before) == 0 {
		return nil
	}
	deleted, err := a.admin.DeleteRecords(ctx, before)
	if err == nil {
		err = deleted.Error()
	}
	if err != nil {
		return fmt.Errorf("the letters are closed, but topic %s could not be shortened: %w", a.Name, err)
	}
	return nil
}
