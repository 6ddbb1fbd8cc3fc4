package nats_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/test/natstest"
	"github.com/weirstream/weir/bridge/nats"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A reader calls a source as Ingest does, and keeps what Ingest would commit.
type reader struct {
	*fixture
	source   stream.Source
	isOpen   bool
	position []byte
	records  []*kgo.Record
}

func (f *fixture) reader(opts ...nats.FromOption) *reader {
	r := &reader{fixture: f, source: nats.From(f.js, streamName, "orders", opts...)}
	f.t.Cleanup(r.close)
	return r
}

func (r *reader) close() {
	_ = r.source.Close() // Ingest only logs the error
	r.isOpen = false
}

// readUntil reads until done returns true, or the source fails permanently.
func (r *reader) readUntil(done func() bool) (permanent error) {
	kafkatest.Eventually(r.t, timeout, func() error {
		err := r.readBatch()
		if err != nil {
			r.close()
		}
		if stream.IsPermanent(err) {
			permanent = err
		} else if !done() {
			return fmt.Errorf("%d records, position %s, error %v", len(r.records), r.position, err)
		}
		return nil
	})
	return permanent
}

func (r *reader) readBatch() error {
	if !r.isOpen {
		if err := r.source.Open(r.ctx, r.position); err != nil {
			return err
		}
		r.isOpen = true
	}
	records, position, err := r.source.Next(r.ctx)
	if err != nil {
		return err
	}
	if r.records = append(r.records, records...); position != nil {
		r.position = position
	}
	return r.source.Ack(r.ctx)
}

// expect reads until it has as many records as values, and compares them.
func (r *reader) expect(values ...string) {
	r.t.Helper()
	require.NoError(r.t, r.readUntil(func() bool { return len(r.records) >= len(values) }))
	got := make([]string, len(r.records))
	for i, record := range r.records {
		got[i] = string(record.Value)
	}
	require.Equal(r.t, values, got)
}

// expectError reads until the source fails permanently, which it must do before it returns another record.
func (r *reader) expectError(text string) {
	r.t.Helper()
	before := len(r.records)
	require.ErrorContains(r.t, r.readUntil(func() bool { return len(r.records) > before }), text)
}

func TestFromMapsForeignMessages(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	f.publishMsg(&natsgo.Msg{Subject: "orders.1", Data: []byte("a"), Header: natsgo.Header{
		"Nats-Msg-Id": {"id"}, "Nats-Expected-Stream": {streamName}, "Traceparent": {"t"}, "z": {"2", "1"},
	}})
	f.publishMsg(&natsgo.Msg{Subject: "orders.2", Header: natsgo.Header{"Status": {"408"}}})
	r := f.reader()
	r.expect("a", "")

	first, err := f.stream.GetMsg(f.ctx, 1)
	require.NoError(t, err)
	require.True(t, first.Time.Equal(r.records[0].Timestamp))
	require.Equal(t, "orders.1", string(r.records[0].Key))
	require.Equal(t, headers("traceparent", "t", "z", "2", "z", "1", "event-id", "id"), stream.Headers(r.records[0].Headers))
	require.NotNil(t, r.records[1].Value)
	require.Regexp(t, `^ORDERS-\w+-2$`, string(stream.Headers(r.records[1].Headers).Get("event-id")))
}

func headers(pairs ...string) (h stream.Headers) {
	for i := 0; i < len(pairs); i += 2 {
		h = h.With(pairs[i], []byte(pairs[i+1]))
	}
	return h
}

func TestFromResumesAfterAStreamUpdateAndARestart(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	r := f.reader()
	f.publish("orders.1", "a")
	r.expect("a")
	f.config.MaxMsgs = 100
	f.createStream()
	f.restart(func() {})
	f.publish("orders.1", "b")
	r.expect("a", "b")
}

func TestFromStopsAtAGap(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{MaxMsgs: 2})
	f.publish("orders.1", "removed before the first start", "a", "b")
	r := f.reader()
	r.expect("a", "b")
	r.close()
	f.publish("orders.1", "lost", "c", "d")
	r.expectError("removed message 4 before it was read")

	r.source = nats.From(f.js, streamName, "orders", nats.SkipGaps())
	r.expect("a", "b", "c", "d")
}

//weir:race
func TestFromStopsAtAGapThatOpensWhileItsBufferIsFull(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	const stored = 20 // more than the source reads ahead
	for range stored {
		f.publish("orders.1", strings.Repeat("x", 1_000_000))
	}
	r := f.reader()
	require.NoError(t, r.readUntil(func() bool { return len(r.records) > 0 }))
	require.NoError(t, f.stream.Purge(f.ctx))
	f.publish("orders.1", "after the gap")
	err := r.readUntil(func() bool { return string(r.records[len(r.records)-1].Value) == "after the gap" })
	require.ErrorContains(t, err, fmt.Sprintf("removed message %d before it was read", len(r.records)+1))
}

func TestFromPassesMessagesThatWereDeletedIndividually(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	f.publish("orders.1", "a", "deleted", "b")
	require.NoError(t, f.stream.DeleteMsg(f.ctx, 2))
	f.reader().expect("a", "b")
}

func TestFromAdvancesOverFilteredMessages(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	r := f.reader(nats.Filter("orders.eu.*", "orders.uk"))
	f.publish("orders.eu.1", "a")
	f.publish("orders.us", "filtered", "filtered")
	require.NoError(t, r.readUntil(func() bool { return strings.Contains(string(r.position), `"sequence":3`) }))
	r.close()
	require.NoError(t, f.stream.Purge(f.ctx)) // not a gap: it removes nothing unread
	f.publish("orders.uk", "b")
	r.expect("a", "b")
}

func TestFromStopsIfTheStreamIsRecreated(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	r := f.reader()
	f.publish("orders.1", "a")
	r.expect("a")
	f.recreateStream()
	f.publish("orders.1", "same sequence number", "next")
	r.expectError("the stream was recreated")
}

func TestFromStopsIfTheStreamLostAcknowledgedMessages(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	f.publish("orders.1", "a")
	restore := f.backUp()
	f.publish("orders.1", "b")
	r := f.reader()
	r.expect("a", "b")
	r.close()
	restore()
	r.expectError("it ends at sequence 1")
	f.publish("orders.1", "reuses sequence 2", "c")
	r.expectError("another message has that sequence number")
}

func TestFromReadsAMessageLargerThanAPullRequest(t *testing.T) {
	f := newFixtureOn(t, natstest.Options{Config: "max_payload: 6MB"}, jetstream.StreamConfig{})
	f.publish("orders.1", "a", strings.Repeat("x", 5<<20), "b")
	r := f.reader()
	require.NoError(t, r.readUntil(func() bool { return len(r.records) == 3 }))
	require.Equal(t, 5<<20, len(r.records[1].Value))
}

func TestFromUsesTheClientsDomain(t *testing.T) {
	f := newFixtureOn(t, natstest.Options{JetStream: "domain: hub"}, jetstream.StreamConfig{})
	var err error
	f.js, err = jetstream.NewWithDomain(f.js.Conn(), "hub")
	require.NoError(t, err)
	f.publish("orders.1", "a")
	f.reader().expect("a")
}

//weir:race
func TestFromWorkQueueRemovesOnlyAcknowledgedMessages(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{Retention: jetstream.WorkQueuePolicy})
	f.publish("orders.1", "a")
	r := f.reader()
	var first []*kgo.Record
	kafkatest.Eventually(t, timeout, func() (err error) {
		defer r.close()
		if err = r.source.Open(f.ctx, nil); err == nil {
			first, _, err = r.source.Next(f.ctx)
		}
		if err != nil {
			return err
		}
		lag, err := r.source.(stream.LagReporter).Lag(f.ctx)
		if err == nil && lag.Messages < 1 {
			t.Errorf("the lag is %d with an unacknowledged message", lag.Messages)
		}
		return err
	})
	require.Equal(t, []string{"a"}, f.stored())

	require.NoError(t, r.readUntil(func() bool { return len(r.records) > 0 }))
	require.Equal(t, first[0].Headers, r.records[0].Headers, "a redelivery keeps its event ID")
	require.Nil(t, r.position)
	kafkatest.Eventually(t, timeout, func() error {
		if left := f.stored(); len(left) > 0 {
			return fmt.Errorf("the queue still has %q", left)
		}
		return nil
	})
}

func TestFromRejectsSettingsThatCannotWork(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{Retention: jetstream.InterestPolicy})
	for _, cfg := range []jetstream.ConsumerConfig{
		{Durable: "limited", MaxDeliver: 3}, {Durable: "all", AckPolicy: jetstream.AckAllPolicy}, {Durable: "headers", HeadersOnly: true},
		{Durable: "filtered", FilterSubject: "orders.1", AckWait: time.Minute},
	} {
		_, err := f.stream.CreateConsumer(f.ctx, cfg)
		require.NoError(t, err)
	}
	closed := f.Client(t)
	closed.Conn().Close()
	for want, source := range map[string]stream.Source{
		"client is nil":              nats.From(nil, streamName, "orders"),
		"MaxReconnects(-1)":          nats.From(closed, streamName, "orders"),
		"must not be empty":          nats.From(f.js, streamName, ""),
		"stream not found":           nats.From(f.js, "MISSING", "orders"),
		"invalid stream name":        nats.From(f.js, "a.b", "orders"),
		"invalid filter":             nats.From(f.js, streamName, "orders", nats.Filter("a..b")),
		"cannot create a consumer":   nats.From(f.js, streamName, "orders", nats.Filter("orders.*", "orders.1")),
		"invalid consumer name":      nats.From(f.js, streamName, "orders", nats.Consumer("a b")),
		"after 3 deliveries":         nats.From(f.js, streamName, "orders", nats.Consumer("limited")),
		"explicit acknowledgement":   nats.From(f.js, streamName, "orders", nats.Consumer("all")),
		"delivers no message bodies": nats.From(f.js, streamName, "orders", nats.Consumer("headers")),
		"has the filter":             nats.From(f.js, streamName, "orders", nats.Consumer("filtered"), nats.Filter("orders.2")),
	} {
		(&reader{fixture: f, source: source}).expectError(want)
	}
}

//weir:race
func TestFromExtendsTheDeadlineOfMessagesThatWaitForKafka(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{Retention: jetstream.WorkQueuePolicy})
	_, err := f.stream.CreateConsumer(f.ctx, jetstream.ConsumerConfig{Durable: "weir-orders", AckWait: time.Second})
	require.NoError(t, err)
	responses, err := f.js.Conn().SubscribeSync("$JS.ACK.>")
	require.NoError(t, err)
	f.publish("orders.1", "a")
	r := f.reader()
	r.source = withoutAck{r.source}
	require.NoError(t, r.readUntil(func() bool { return len(r.records) > 0 }))
	for {
		m, err := responses.NextMsgWithContext(f.ctx)
		require.NoError(t, err)
		require.NotEqual(t, "+ACK", string(m.Data))
		if string(m.Data) == "+WPI" {
			return
		}
	}
}

func TestFromAppliesTheErrorPolicyIfTheKeyFunctionPanics(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{})
	f.publish("orders.1", "")
	brokers := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, brokers, "orders", 1, nil)
	source := nats.From(f.js, streamName, "orders", nats.Key(func(m *natsgo.Msg) []byte { return []byte{m.Data[0]} }))
	err := stream.Ingest(f.ctx, stream.Config{Brokers: brokers, ID: "panics"}, source)
	require.ErrorContains(t, err, "the Key function panicked on a message with subject orders.1")
}

// redated reports another creation time for each stream, as a server before 2.14.6 does after a restart, an update and a restart.
type redated struct {
	jetstream.JetStream
	created time.Time
}

type redatedStream struct {
	jetstream.Stream
	created time.Time
}

func (r redated) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	handle, err := r.JetStream.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	handle.CachedInfo().Created = r.created
	return redatedStream{handle, r.created}, nil
}

func (r redatedStream) Info(ctx context.Context, opts ...jetstream.StreamInfoOpt) (*jetstream.StreamInfo, error) {
	info, err := r.Stream.Info(ctx, opts...)
	if err == nil {
		info.Created = r.created
	}
	return info, err
}

func TestFromResumesWhenOnlyTheCreationTimeHasChanged(t *testing.T) {
	for _, evidence := range []string{"an older message", "a later read"} {
		f := newFixture(t, jetstream.StreamConfig{})
		r := f.reader()
		f.publish("orders.1", "a")
		r.expect("a")
		r.close()
		restarted := time.Now()
		if evidence == "a later read" {
			require.NoError(t, r.readBatch())
			r.close()
			require.NoError(t, f.stream.Purge(f.ctx))
		}
		f.publish("orders.1", "b")
		r.source = nats.From(redated{f.js, restarted}, streamName, "orders")
		r.expect("a", "b")
		first, second := stream.Headers(r.records[0].Headers).Get("event-id"), stream.Headers(r.records[1].Headers).Get("event-id")
		require.Equal(t, strings.TrimSuffix(string(first), "1")+"2", string(second))
	}
}

func TestFromSkipsDeleteMarkers(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{AllowMsgTTL: true, SubjectDeleteMarkerTTL: time.Second})
	r := f.reader(nats.SkipGaps())
	require.NoError(t, r.readBatch())
	f.publishMsg(&natsgo.Msg{Subject: "orders.1", Data: []byte("a"), Header: natsgo.Header{"Nats-TTL": {"1s"}}})
	require.NoError(t, r.readUntil(func() bool { return strings.Contains(string(r.position), `"sequence":2`) }))
	f.publish("orders.2", "b")
	r.expect("a", "b")
}

func TestFromRefusesAnInterestConsumerThatCanExpire(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{Retention: jetstream.InterestPolicy})
	cfg := jetstream.ConsumerConfig{Durable: "weir-orders", AckPolicy: jetstream.AckExplicitPolicy, InactiveThreshold: time.Hour}
	_, err := f.stream.CreateConsumer(f.ctx, cfg)
	require.NoError(t, err)
	f.publish("orders.1", "a")
	r := f.reader()
	r.expectError("InactiveThreshold")
	cfg.InactiveThreshold = 0
	_, err = f.stream.UpdateConsumer(f.ctx, cfg)
	require.NoError(t, err)
	r.expect("a")
}
