package nats_test

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/test/natstest"
	"github.com/weirstream/weir/bridge/nats"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type database = stream.Database[string, string]

func (f *fixture) exactlyOnce() database {
	return nats.To(f.js, "orders.new", serde.String, serde.String, nats.ExactlyOnce("positions"))
}

// startApp runs an application that copies a topic to a target, and returns a function that writes to the topic.
func (f *fixture) startApp(target database) (produce func(...*kgo.Record)) {
	brokers := kafkatest.Fake(f.t).ListenAddrs()
	kafkatest.CreateTopic(f.t, brokers, "in", 1, nil)
	top := stream.New("out")
	top.Stream(stream.NewTopic("in", serde.String, serde.String)).Into("nats", target)
	app, err := top.Build(stream.Config{Brokers: brokers, Workers: 1, Logger: slog.New(slog.NewTextHandler(f.t.Output(), nil))})
	require.NoError(f.t, err)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := app.Run(ctx); err != nil {
			f.t.Error(err)
		}
	})
	f.t.Cleanup(func() { stop(); running.Wait() })
	return func(records ...*kgo.Record) {
		for _, r := range records {
			r.Topic = "in"
		}
		kafkatest.Produce(f.t, brokers, records...)
	}
}

func numbered(from, to int) (records []*kgo.Record, values []string) {
	for n := from; n < to; n++ {
		values = append(values, strconv.Itoa(n))
		records = append(records, kgo.KeyStringRecord("key", strconv.Itoa(n)))
	}
	return records, values
}

// expectStored waits until the stream has as many messages as values, and compares them.
func (f *fixture) expectStored(values ...string) {
	f.t.Helper()
	var stored []string
	kafkatest.Eventually(f.t, timeout, func() error {
		if stored = f.stored(); len(stored) < len(values) {
			return fmt.Errorf("%d of %d messages are stored", len(stored), len(values))
		}
		return nil
	})
	require.Equal(f.t, values, stored)
}

func TestRecordsReturnUnchangedFromJetStream(t *testing.T) {
	for name, opts := range map[string][]nats.ToOption{"at least once": nil, "exactly once": {nats.ExactlyOnce("positions")}} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, jetstream.StreamConfig{AllowAtomicPublish: true, AllowRollup: true})
			at := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
			sent := []*kgo.Record{
				{Key: []byte("\x00\xff\r\n"), Value: []byte("\x00"), Headers: headers("a", "2", "a", "1", "b", "", "c", " \xfe\n", "event-id", "1")},
				{Key: []byte("same event"), Value: nil, Headers: headers("event-id", "1")},
				{Key: []byte("empty"), Value: []byte{}, Headers: headers("Status", "404", "event-id", "1")},
				{Key: nil, Value: []byte("no key"), Headers: headers("event-id", "3")},
				{Key: []byte("names"), Value: []byte("v"), Headers: headers("", "1", "Nats-Msg-Id", "x", "Nats-Rollup", "all", "a: b\r\n", "2",
					"event-id", "2", "weir-header-YQ", "3", "weir-position", "4")},
			}
			for _, r := range sent {
				r.Timestamp = at
			}
			f.startApp(nats.To(f.js, "orders.new", serde.String, serde.String, opts...))(sent...)
			r := f.reader()
			r.expect("\x00", "", "", "no key", "v")
			for i, got := range r.records {
				require.Equal(t, sent[i].Key, got.Key)
				require.Equal(t, sent[i].Value, got.Value)
				require.Equal(t, sent[i].Headers, got.Headers)
				require.True(t, at.Equal(got.Timestamp))
			}
		})
	}
}

// A hookedTarget runs a function in place of Apply.
type hookedTarget struct {
	database
	apply func(apply func() error) error
}

func (h hookedTarget) Apply(ctx context.Context, c stream.Claim, records []stream.Record[string, string], position int64) error {
	return h.apply(func() error { return h.database.Apply(ctx, c, records, position) })
}

// The stream is full after the first atomic batch of an Apply call, so the position must record partial progress.
//
//weir:race
func TestExactlyOnceResumesWithinALargeBatch(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{AllowAtomicPublish: true, MaxMsgs: 1500, Discard: jetstream.DiscardNew})
	failed := make(chan error, 1)
	produce := f.startApp(hookedTarget{f.exactlyOnce(), func(apply func() error) error {
		err := apply()
		if err != nil && len(failed) == 0 {
			failed <- err
		}
		return err
	}})
	records, values := numbered(0, 2200)
	produce(records...)
	select {
	case err := <-failed:
		require.False(t, stream.IsPermanent(err), "a full stream is not the record's fault: %v", err)
	case <-f.ctx.Done():
		t.Fatal("Apply did not fail")
	}
	f.config.MaxMsgs = -1
	f.createStream()
	f.expectStored(values...)
}

func TestExactlyOnceAdaptsToALowerBatchLimit(t *testing.T) {
	f := newFixtureOn(t, natstest.Options{JetStream: "limits { batch { max_msgs: 50 } }"}, jetstream.StreamConfig{AllowAtomicPublish: true})
	records, values := numbered(0, 200)
	f.startApp(f.exactlyOnce())(records...)
	f.expectStored(values...)
}

func TestExactlyOnceSurvivesTheRemovalOfItsPosition(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{AllowAtomicPublish: true})
	log := stream.Log{Topic: "log", ID: "id"}
	old := f.exactlyOnce()
	claim := f.claim(old, log, -1)
	require.NoError(t, old.Apply(f.ctx, claim, nil, 41))
	require.NoError(t, f.stream.Purge(f.ctx))
	require.ErrorIs(t, old.Apply(f.ctx, claim, nil, 50), stream.ErrFenced)
	f.claim(f.exactlyOnce(), log, 41)

	f.recreateStream()
	f.claim(f.exactlyOnce(), log, -1)
}

func TestExactlyOnceFencesEarlierClaims(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{AllowAtomicPublish: true})
	log, other := stream.Log{Topic: "log", ID: "id"}, stream.Log{Topic: "log", ID: "id", Partition: 1}
	zombie, active := f.exactlyOnce(), f.exactlyOnce()
	outdated, unaffected := f.claim(zombie, log, -1), f.claim(zombie, other, -1)
	require.NoError(t, zombie.Apply(f.ctx, outdated, nil, 7))
	first := f.claim(active, log, 7)
	require.Greater(t, first.Epoch, outdated.Epoch)
	require.ErrorIs(t, zombie.Apply(f.ctx, outdated, nil, 8), stream.ErrFenced)
	require.NoError(t, zombie.Apply(f.ctx, unaffected, nil, 3))

	second := f.claim(active, log, 7)
	require.ErrorIs(t, active.Apply(f.ctx, first, nil, 8), stream.ErrFenced)
	require.NoError(t, active.Apply(f.ctx, second, nil, 5), "Into moves the position back after a log truncation")
	f.claim(zombie, log, 5)
}

func (f *fixture) claim(target database, log stream.Log, wantPosition int64) (claim stream.Claim) {
	f.t.Helper()
	kafkatest.Eventually(f.t, timeout, func() (err error) {
		claim, err = target.Claim(f.ctx, log)
		return err
	})
	require.Equal(f.t, wantPosition, claim.Position)
	return claim
}

func TestToRejectsSettingsThatCannotWork(t *testing.T) {
	f := newFixture(t, jetstream.StreamConfig{AllowAtomicPublish: true})
	for _, cfg := range []jetstream.StreamConfig{
		{Name: "plain", Subjects: []string{"plain.*", "plain.p.>"}},
		{Name: "silent", Subjects: []string{"silent"}, NoAck: true},
		{Name: "queue", Subjects: []string{"queue.>"}, Retention: jetstream.WorkQueuePolicy, AllowAtomicPublish: true},
	} {
		_, err := f.js.CreateStream(f.ctx, cfg)
		require.NoError(t, err)
	}
	to := func(subject string, opts ...nats.ToOption) database {
		return nats.To(f.js, subject, serde.String, serde.String, opts...)
	}
	for want, target := range map[string]database{
		"client is nil":             nats.To(nil, "orders.new", serde.String, serde.String),
		"serde is nil":              nats.To[string, string](f.js, "orders.new", nil, serde.String),
		"empty token":               to(""),
		"use the option Subject":    to("orders.*"),
		"create a stream":           to("unknown"),
		"stores only":               to("plain.>", subjectOfKey),
		"turn NoAck off":            to("silent"),
		"invalid position prefix":   to("orders.new", nats.ExactlyOnce("positions.>")),
		"under the position prefix": to("orders.new", nats.ExactlyOnce("orders")),
		"add the subject other.>":   to("orders.new", nats.ExactlyOnce("other")),
		"set AllowAtomicPublish":    to("plain.a", nats.ExactlyOnce("plain.p")),
		"needs limits retention":    to("queue.a", nats.ExactlyOnce("queue.p")),
	} {
		var err error
		kafkatest.Eventually(t, timeout, func() error {
			if err = target.Check(f.ctx); err != nil && !stream.IsPermanent(err) {
				return err
			}
			return nil
		})
		require.ErrorContains(t, err, want)
	}
}
