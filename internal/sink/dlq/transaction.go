package dlq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	clients "github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// transactionalID returns the ID shared by all commands that modify a dead-letter topic, so that they fence each other.
func transactionalID(topic string) string { return "streamrun-dlq-" + topic }

// Limits of one transaction.
const (
	maxLetters = 1000
	maxBytes   = 8 << 20
)

// Actor redrives, edits or purges the dead letters of a topic in transactions. A new Actor for the same topic fences
// the previous one.
type Actor struct {
	*Topic
	Done int // dead letters closed in committed transactions

	producer *topicio.Producer
	batch    []*kgo.Record
	closed   map[int32][]int64
	bytes    int
	count    int
	status   string

	// beforeCommit is called once the records of a transaction have offsets. An error aborts it. It may be nil.
	beforeCommit func(context.Context) error
}

// Begin fences the topic's previous Actor, aborting its open transaction, and only then reads the topic. status is
// recorded for each dead letter that is closed. The producer copies client's options. The caller must call End.
func Begin(ctx context.Context, client *kgo.Client, topic, status string) (*Actor, error) {
	catalog := clients.NewCatalog(kadm.NewClient(client))
	catalog.LimitTo(client)
	producer, err := topicio.NewProducer(transactionalID(topic), append(slices.Clone(client.Opts()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytesFn(catalog.MaxBytes))...)
	if err != nil {
		return nil, err
	}
	if err := producer.Fence(ctx); err != nil {
		producer.Close()
		return nil, fmt.Errorf("cannot initialize a transactional producer for topic %s: %w", topic, err)
	}
	if err := awaitStable(ctx, client, topic); err != nil {
		producer.Close()
		return nil, err
	}
	t, err := openWith(ctx, client, catalog, topic)
	if err == nil {
		_, err = catalog.Topic(topic) // the producer gets its batch size limit from the catalog
	}
	if err != nil {
		producer.Close()
		return nil, err
	}
	return &Actor{Topic: t, producer: producer, closed: map[int32][]int64{}, status: status}, nil
}

// End closes the producer and discards uncommitted changes.
func (a *Actor) End() { a.producer.Close() }

// Close marks a dead letter as handled and produces records in the same transaction. Calls must be in offset order.
func (a *Actor) Close(ctx context.Context, l *Letter, records ...*kgo.Record) error {
	if l.Status != "" {
		return fmt.Errorf("dead letter %v was already %s", l.ID, l.Status)
	}
	a.batch = append(a.batch, records...)
	a.closed[l.ID.Partition] = append(a.closed[l.ID.Partition], l.ID.Offset)
	a.count++
	for _, r := range records {
		a.bytes += flow.RecordSize(r.Key, r.Value, r.Headers)
	}
	if a.count >= maxLetters || a.bytes >= maxBytes {
		return a.Commit(ctx)
	}
	return nil
}

// Commit writes the marks and records of all pending Close calls in one transaction. After an error, only End may be called.
func (a *Actor) Commit(ctx context.Context) error {
	if a.count == 0 {
		return nil
	}
	for p, offsets := range a.closed {
		a.batch = append(a.batch, &kgo.Record{Topic: a.Name, Partition: p, Timestamp: time.Now(), Headers: []kgo.RecordHeader{
			{Key: markHeader, Value: []byte(a.status)}, {Key: offsetsHeader, Value: []byte(rangesOf(offsets))},
		}})
	}
	if err := a.producer.Begin(ctx); err != nil {
		return fmt.Errorf("topic %s: cannot begin a transaction; run the command again for the remaining dead letters: %w", a.Name, err)
	}
	err := a.producer.ProduceSync(ctx, a.batch...).FirstErr()
	if err == nil && a.beforeCommit != nil {
		err = a.beforeCommit(ctx)
	}
	if err == nil {
		err = a.producer.EndTransaction(ctx, kgo.TryCommit)
	} else {
		err = errors.Join(err, a.producer.Abort(ctx, err))
	}
	switch {
	case topicio.IsFenced(err):
		return fmt.Errorf("another streamrun command is modifying topic %s; retry when it has finished: %w", a.Name, err)
	case err != nil:
		return fmt.Errorf("transaction failed; run the command again for the remaining dead letters: %w", err)
	}
	for p, offsets := range a.closed {
		for _, o := range offsets {
			a.marks[p] = append(a.marks[p], mark{span{o, o}, a.status, time.Now()})
		}
		slices.SortFunc(a.marks[p], func(x, y mark) int { return int(min(max(x.from-y.from, -1), 1)) })
	}
	a.Done += a.count
	a.batch, a.closed, a.bytes, a.count = nil, map[int32][]int64{}, 0, 0
	return nil
}

// Edit returns a dead-letter record that replaces l, with the given key and value.
func (l *Letter) Edit(dlq string, key, value []byte, now time.Time) *kgo.Record {
	edited := *l
	edited.Key, edited.Value, edited.Edited = key, value, now
	return edited.asNewLetter(dlq, now)
}

// asNewLetter returns the record of an open dead letter with the contents of l.
func (l *Letter) asNewLetter(dlq string, now time.Time) *kgo.Record {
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
		if l.LacksValue() {
			headers = append(headers, l.Omitted.Header())
		} else {
			add(flow.HeaderTopic, o.Topic)
		}
		add(flow.HeaderPartition, strconv.Itoa(int(o.Partition)))
		add(flow.HeaderOffset, strconv.FormatInt(o.Offset, 10))
		add(flow.HeaderTime, strconv.FormatInt(o.Time.UnixMilli(), 10))
	}
	add(flow.HeaderRoute, l.Route)
	add(flow.HeaderOrigin, l.First)
	if !l.Edited.IsZero() {
		add(editedHeader, strconv.FormatInt(l.Edited.UnixMilli(), 10))
	}
	return &kgo.Record{Topic: dlq, Partition: l.ID.Partition, Key: l.Key, Value: l.Value, Headers: headers, Timestamp: now}
}

// Trim deletes the records, including marks, before the first open dead letter of each partition. A redrive also stops at the first one
// that Reopen may need, and leaves the rest to retention or a purge.
func (a *Actor) Trim(ctx context.Context) (err error) {
	if err := a.listOffsets(ctx); err != nil {
		return err
	}
	open := map[int32]int64{} // first open offset by partition
	err = a.Each(ctx, func(l *Letter) error {
		isNeeded := l.Status == "" || (a.status == Redriven && l.canBeUndone())
		if _, ok := open[l.ID.Partition]; !ok && isNeeded {
			open[l.ID.Partition] = l.ID.Offset
		}
		return nil
	})
	if err != nil {
		return err
	}
	before := kadm.Offsets{}
	for p, offsets := range a.offsets {
		at, ok := open[p.Partition]
		if !ok {
			at = offsets.To
		}
		if at > offsets.From {
			before.AddOffset(a.Name, p.Partition, at, -1)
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
		return fmt.Errorf("the dead letters are marked as handled, but their records could not be deleted from topic %s; they stay "+
			"there until retention or a later streamrun dlq purge deletes them: %w", a.Name, err)
	}
	return nil
}
