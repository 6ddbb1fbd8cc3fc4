package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/bridge/internal/partitioning"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/stream"
)

const (
	// The limits of a batch of stream.Source.
	maxBatchRecords = 10_000
	maxBatchBytes   = 8 << 20

	fetchBytes = 2 << 20

	// watchInterval is the time between reads of the topic's metadata. They find added partitions, and reveal an outage, during which
	// the client retries its fetches silently.
	watchInterval = 5 * time.Second
)

// From returns a source for [stream.Ingest] that copies the committed records of otherTopic, in another cluster, to topic, exactly once.
// It starts with the oldest records. Each keeps its partition number, and therefore its order, so both topics need the same number of
// partitions.
//
// Ingest stops with an error if otherTopic was recreated, if it lost records that were already copied, or if records were deleted before
// they were copied; see [SkipGaps].
func From(other Cluster, otherTopic, topic string, opts ...FromOption) stream.Source {
	s := &source{cluster: other, otherTopic: otherTopic, topic: topic}
	s.partitioning = partitioning.Choice{Scheme: partitioning.AsSource, Switch: "add kafka.ByKey()"}
	for _, opt := range opts {
		opt(&s.fromSettings)
	}
	return s
}

// FromOption is an option of [From].
type FromOption func(*fromSettings)

type fromSettings struct {
	partitioning partitioning.Choice
	skipGaps     bool
}

// ByKey partitions the records by key, as the Java client does, so the topics may differ in their number of partitions. The records of
// one key keep their order if they come from one partition. Records without a key keep no order.
//
// In a backlog, one partition can be far ahead of another, so mixing them makes records late for a job that uses event time. The
// source warns of that. Once it has copied a record, it refuses to start if this option is added or removed.
func ByKey() FromOption {
	return func(s *fromSettings) {
		s.partitioning = partitioning.Choice{Scheme: partitioning.ByKey, Switch: "remove kafka.ByKey()"}
	}
}

// SkipGaps makes the source log a warning and continue when retention or an operator has deleted records that it has not read. The
// source then does not look for tombstones that have expired unread either.
func SkipGaps() FromOption { return func(s *fromSettings) { s.skipGaps = true } }

// A source implements stream.Source. Lag is the only method that another goroutine calls, and it uses only committed.
type source struct {
	fromSettings
	cluster           Cluster
	otherTopic, topic string

	client    *client.Consumer
	read      position      // after the last batch that Next returned
	isStored  bool          // Next has returned read
	fetched   []*kgo.Record // after read
	watched   time.Time
	committed atomic.Pointer[progress] // nil while the source is closed
}

// A progress is what Lag needs.
type progress struct {
	client *kgo.Client
	at     position
}

// Open implements stream.Source.
func (s *source) Open(ctx context.Context, stored []byte) (err error) {
	if s.topic == "" {
		return s.describe(stream.Permanent(errors.New("the name of the destination topic is empty")))
	}
	if s.read, err = decodePosition(stored, s.otherTopic); err == nil {
		err = s.partitioning.Check(s.read.Partitioning)
	}
	if err == nil {
		err = s.consume(ctx)
	}
	if err == nil && stored != nil && !s.skipGaps {
		err = s.checkTombstones(ctx)
	}
	if stored == nil { // later, a broker that has just started may not know the topic yet
		err = requireTopic(err)
	}
	return s.describe(err)
}

// consume checks s.read against the topic, and starts a new client there.
func (s *source) consume(ctx context.Context) (err error) {
	s.closeClient()
	s.client, err = s.cluster.newClient([]kgo.Opt{kgo.FetchMaxBytes(fetchBytes), client.LimitBatches(ingest.MemoryLimit(ctx))},
		// Transaction markers advance the position, or their deletion would look like a gap.
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	logs, err := readLogs(ctx, s.client.Client, s.otherTopic)
	if err != nil {
		return err
	}
	if err := s.refuseLoop(ctx, logs.id); err != nil {
		return err
	}
	if err := s.read.resume(logs, s.skipGaps, stream.IngestLogger(ctx)); err != nil {
		return err
	}
	s.partitioning.WarnIfMixed(ctx, s.otherTopic, len(s.read.Partitions))
	useEpochs, err := validatesEpochs(ctx, s.client.Client)
	if err != nil {
		return err
	}
	offsets := map[int32]kgo.Offset{}
	for p, at := range s.read.Partitions {
		if offsets[int32(p)] = kgo.NewOffset().At(at.Offset); useEpochs {
			offsets[int32(p)] = offsets[int32(p)].WithEpoch(at.Epoch)
		}
	}
	s.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.otherTopic: offsets})
	s.isStored, s.watched = false, time.Now()
	s.committed.Store(&progress{s.client.Client, s.read.clone()})
	return nil
}

// refuseLoop returns a permanent error if the other topic, which has the given ID, is the destination itself.
func (s *source) refuseLoop(ctx context.Context, id kadm.TopicID) error {
	if s.topic != s.otherTopic || id == (kadm.TopicID{}) {
		return nil
	}
	own, err := ingest.DestinationID(ctx, s.topic)
	if own == id {
		return stream.Permanent(errors.New("the source topic cannot be copied: it is also the destination, so its records would be copied " +
			"without end; correct Cluster.Brokers"))
	}
	return err
}

// validatesEpochs reports whether the brokers can detect truncation (KIP-320). If not, the client would never fetch from an offset
// that has a leader epoch.
func validatesEpochs(ctx context.Context, cl *kgo.Client) (bool, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "weir-bridge", "1"
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.OffsetForLeaderEpoch.Int16() && k.MaxVersion >= 2
	}), nil
}

// Next implements stream.Source. The first batch is only the position, so that a gap before the first record is detected too.
func (s *source) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	for s.isStored && len(s.fetched) == 0 {
		next := s.fetch
		if time.Since(s.watched) >= watchInterval {
			next = s.watch
		}
		if err := next(ctx); err != nil {
			return nil, nil, s.describe(err)
		}
	}
	records := s.takeBatch()
	s.isStored = true
	return records, s.read.encode(), nil
}

// fetch waits for records until the next watch is due. After an error, the source is opened again, which finds out whether an offset
// that is out of range is a gap or a truncation.
func (s *source) fetch(ctx context.Context) (err error) {
	wait, cancel := context.WithDeadline(ctx, s.watched.Add(watchInterval))
	defer cancel()
	fetches := s.client.PollRecords(wait, maxBatchRecords)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, failed := range fetches.Errors() {
		if loss, ok := errors.AsType[*kgo.ErrDataLoss](failed.Err); ok {
			return truncatedError(loss.Partition, loss.ConsumedTo, fmt.Sprintf("its log diverges at or before offset %d", loss.ResetTo))
		} else if !errors.Is(failed.Err, context.DeadlineExceeded) {
			err = fmt.Errorf("partition %d: %w", failed.Partition, classify(failed.Err))
		}
	}
	fetches.EachTopic(func(t kgo.FetchTopic) { // the client reads the metadata after consume did
		if recreated := s.read.checkID(t.TopicID); recreated != nil {
			err = recreated
		}
	})
	if err == nil {
		s.fetched = fetches.Records()
	}
	return err
}

func (s *source) watch(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	topic, err := describe(bounded, s.client.Client, s.otherTopic)
	if err != nil {
		return err
	}
	if s.watched = time.Now(); len(topic.Partitions) > len(s.read.Partitions) {
		return s.consume(ctx)
	}
	return s.read.checkID(topic.ID)
}

// takeBatch converts the first of the fetched records, and advances s.read over them.
func (s *source) takeBatch() []*kgo.Record {
	batch := make([]*kgo.Record, 0, len(s.fetched))
	for size := 0; len(s.fetched) > 0; s.fetched = s.fetched[1:] {
		r := s.fetched[0]
		if size += sizeOf(r); size > maxBatchBytes && len(batch) > 0 {
			return batch
		}
		if s.read.Partitions[r.Partition] = (offset{r.Offset + 1, r.LeaderEpoch}); r.Attrs.IsControl() {
			continue
		}
		if r.Topic = s.topic; r.Timestamp.UnixMilli() < 0 { // Kafka's "no timestamp"
			r.Timestamp = time.Time{}
		}
		s.read.Partitioning = s.partitioning.Scheme
		if s.partitioning.Scheme == partitioning.AsSource {
			stream.InPartition(r, r.Partition, int32(len(s.read.Partitions)))
		}
		batch = append(batch, r)
	}
	s.fetched = nil
	return batch
}

func sizeOf(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// Ack implements stream.Source.
func (s *source) Ack(context.Context) error {
	s.committed.Store(&progress{s.client.Client, s.read.clone()})
	return nil
}

// Close implements stream.Source.
func (s *source) Close() error {
	s.closeClient()
	return nil
}

func (s *source) closeClient() {
	if s.committed.Store(nil); s.client != nil {
		s.client.Close()
	}
	s.client, s.fetched = nil, nil
}

// Lag implements stream.LagReporter. It counts offsets, which include transaction markers. Only the active instance knows the lag.
func (s *source) Lag(ctx context.Context) (stream.SourceLag, error) {
	lag := stream.SourceLag{Messages: -1, Bytes: -1, RetainedBytes: -1, Oldest: -1}
	done := s.committed.Load()
	if done == nil {
		return lag, nil
	}
	ends, err := kadm.NewClient(done.client).ListEndOffsets(ctx, s.otherTopic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return lag, s.describe(err)
	}
	lag.Messages = 0
	for p, end := range ends[s.otherTopic] {
		if int(p) < len(done.at.Partitions) {
			end.Offset -= done.at.Partitions[p].Offset
		}
		lag.Messages += max(end.Offset, 0)
	}
	return lag, nil
}

func (s *source) describe(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot read topic %s of the Kafka cluster at %v: %w", s.otherTopic, s.cluster.Brokers, err)
}
