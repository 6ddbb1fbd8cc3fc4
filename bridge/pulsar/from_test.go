package pulsar

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/crypto"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A driver calls a source as Ingest does, but one step at a time.
type driver struct {
	*testTopic
	source   *source
	position []byte
}

func newDriver(t *testing.T, partitions int) *driver {
	t.Parallel()
	return &driver{testTopic: newTopic(t, partitions)}
}

// tryOpen returns nil or a permanent error. Like Ingest, it retries after any other.
func (d *driver) tryOpen(opts ...FromOption) (err error) {
	kafkatest.Eventually(d.t, timeout, func() error {
		if err = d.openOnce(opts...); stream.IsPermanent(err) {
			return nil
		}
		return err
	})
	return err
}

func (d *driver) openOnce(opts ...FromOption) error {
	if d.source != nil {
		d.close()
	}
	d.source = From(d.cluster, d.name, subscription, "out", opts...).(*source)
	d.source.watchInterval, d.source.pinTime = timeout, 0
	d.source.audit = nil // as in a program with the tested client; a test binary may not list its dependencies
	d.t.Cleanup(d.source.closeReceiver)
	err := d.source.Open(d.t.Context(), d.position)
	if err == nil {
		_, err = d.step()
	}
	return err
}

func (d *driver) open(opts ...FromOption) {
	d.t.Helper()
	require.NoError(d.t, d.tryOpen(opts...))
}

func (d *driver) close() { require.NoError(d.t, d.source.Close()) }

func (d *driver) step() ([]*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(d.t.Context(), timeout/2)
	defer cancel()
	records, position, err := d.source.Next(ctx)
	if err != nil {
		return nil, err
	}
	d.position = position
	return records, d.source.Ack(ctx)
}

func (d *driver) read(n int) (records []*kgo.Record) {
	d.t.Helper()
	for len(records) < n {
		more, err := d.step()
		require.NoError(d.t, err)
		records = append(records, more...)
	}
	return records
}

// expect requires that the next records have these letters as their values.
func (d *driver) expect(letters string) {
	d.t.Helper()
	require.Equal(d.t, letters, valuesOf(d.read(len(letters))))
}

func valuesOf(records []*kgo.Record) (values string) {
	for _, r := range records {
		values += string(r.Value)
	}
	return values
}

// tryWatch runs the periodic check twice, because the first only notices that a partition is idle.
func (d *driver) tryWatch() (err error) {
	for i := 0; i < 2 && err == nil; i++ {
		d.source.nextWatch = time.Time{}
		_, err = d.step()
	}
	return err
}

func (d *driver) watch() {
	d.t.Helper()
	require.NoError(d.t, d.tryWatch())
}

func TestFromMapsMessages(t *testing.T) {
	d, at := newDriver(t, 0), time.UnixMilli(1_700_000_000_123)
	large := []byte(strings.Repeat(rand.Text(), 100))
	d.publish(pulsargo.ProducerOptions{CompressionType: pulsargo.ZSTD},
		&pulsargo.ProducerMessage{Key: "é", Payload: []byte{0}, EventTime: at, Properties: map[string]string{"event-id": "e", "a": "1"}},
		&pulsargo.ProducerMessage{OrderingKey: "o", Payload: []byte{}}, &pulsargo.ProducerMessage{Key: "deleted"})
	d.publish(pulsargo.ProducerOptions{DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: 1000},
		&pulsargo.ProducerMessage{Payload: []byte("d"), DeliverAfter: time.Hour}, &pulsargo.ProducerMessage{Payload: large})
	d.open()
	r := d.read(5)
	require.Equal(t, &kgo.Record{Topic: "out", Key: []byte("é"), Value: []byte{0}, Timestamp: at,
		Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "event-id", Value: []byte("e")}}}, r[0])
	require.Equal(t, [][]byte{[]byte("o"), {}, nil, nil, large}, [][]byte{r[1].Key, r[1].Value, r[2].Value, r[3].Key, r[4].Value})
	require.WithinDuration(t, time.Now(), r[1].Timestamp, time.Hour)
	require.Regexp(t, `^persistent://public/default/\w+:\d+:0:1$`, string(stream.Headers(r[1].Headers).Get("event-id")))

	d.open() // the pinned entry is the last chunk, which is not an error
	d.put("z")
	d.expect("z")
}

func TestFromResumesInsideABatchAtAStoredPosition(t *testing.T) {
	d := newDriver(t, 0)
	d.publish(pulsargo.ProducerOptions{}, messagesOf("abcd")...)
	const format = `{"topic":"persistent://public/default/%s","subscription":"weir","partitions":[{"ledger":%d,%s,"pinned":true}]}`
	at := func(place string) []byte { return fmt.Appendf(nil, format, d.name, d.ledgers().ledgers[0].ID, place) }
	d.position = at(`"entry":0,"index":2`)
	d.open()
	require.Equal(t, string(at(`"entry":0,"index":2`)), string(d.position))
	lag, err := d.source.Lag(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, lag.Messages)
	d.expect("cd")
	require.Equal(t, strings.TrimSuffix(string(at(`"entry":1`)), "}")+`,"partitioning":"key"}`, string(d.position))

	d.position = at(`"entry":2`)
	servertest.RequirePermanent(t, d.tryOpen(SkipGaps()), "has lost messages that were already copied")
	for _, d.position = range [][]byte{[]byte("17"), at(`"entry":-1`), bytes.Replace(at(`"entry":0`), []byte("weir"), []byte("other"), 1)} {
		servertest.RequirePermanent(t, d.tryOpen(), "is invalid or belongs to another source")
	}
}

func TestFromContinuesASubscriptionOnlyWithoutOtherConsumers(t *testing.T) {
	d := newDriver(t, 0)
	d.put("ab")
	d.expire()
	d.put("cde")
	other, err := d.client.Subscribe(pulsargo.ConsumerOptions{Topic: d.name, SubscriptionName: subscription, AckWithResponse: true})
	require.NoError(t, err)
	require.NoError(t, other.AckID(pulsargo.NewMessageID(d.ledgers().cursor.Ledger, 3, -1, 0)))
	servertest.RequireTransient(t, d.openOnce(), "must have no other consumer")
	other.Close()
	d.open()
	d.expect("cde")
}

func TestFromPinsItsLedgerUntilItIsClosed(t *testing.T) {
	d := newDriver(t, 0)
	d.put("ab")
	d.open()
	d.expect("ab")
	d.watch()
	d.close()
	d.rollOver()
	require.Len(t, d.ledgers().ledgers, 2)
	d.open()
	d.source.pinTime = time.Hour
	d.watch()
	require.Contains(t, string(d.position), "pinned")
	d.source.pinTime = 0
	d.awaitOneLedger(d.watch)
	d.close()
	d.rollOver() // deletes the empty ledger of the position
	d.put("c")
	d.open()
	d.expect("c")
}

func TestFromRecoversExpiredMessagesThatStillExist(t *testing.T) {
	d := newDriver(t, 0)
	d.put("a")
	d.open()
	d.expect("a")
	for _, isNoticedByWatch := range []bool{true, false} {
		d.put("b")
		for lost := 0; lost == 0; { // as if the broker had never sent it
			batch, err := d.source.receiver.take(t.Context(), time.Now().Add(timeout))
			require.NoError(t, err)
			lost = len(batch)
		}
		d.expire()
		d.put("c")
		var err error
		if isNoticedByWatch {
			err = d.tryWatch()
		} else {
			_, err = d.step()
		}
		servertest.RequireTransient(t, err, "have been acknowledged")
		d.open()
		d.expect("bc")
	}
}

func TestFromStopsAtAGap(t *testing.T) {
	loseLedger := func(d *driver) {
		d.put("x")
		d.expire()
		d.rollOver()
		d.awaitOneLedger(func() {})
	}
	for name, c := range map[string]struct {
		copied, want, remaining string
		lose                    func(*driver)
	}{
		"expired":       {"a", "the ledger was deleted", "z", loseLedger},
		"without a pin": {"", "the ledger was deleted", "yz", func(d *driver) { loseLedger(d); d.put("y"); d.expire() }},
		"recreated":     {"a", "subscription weir is missing", "z", func(d *driver) { d.admin("DELETE", "?force=true", "") }},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDriver(t, 0)
			d.open()
			d.put(c.copied)
			d.expect(c.copied)
			d.close()
			c.lose(d)
			d.put("z")
			for range 2 { // the first attempt must not remove the evidence
				servertest.RequirePermanent(t, d.tryOpen(), c.want)
			}
			d.open(SkipGaps())
			d.expect(c.remaining)
		})
	}
}

func TestFromDoesNotTakeAnExpiredPinForAGap(t *testing.T) {
	d := newDriver(t, 0)
	d.put("a")
	d.open()
	d.expect("a")
	d.expire()
	d.watch()
	d.close()
	d.rollOver()
	d.awaitOneLedger(func() {})
	d.put("b")
	d.open()
	d.expect("b")
}

func TestFromCopiesOnlyCommittedTransactions(t *testing.T) {
	d := newDriver(t, 0)
	d.open()
	// The Go client does not mark the messages of a transaction, so brokers deliver them after an abort. No pin precedes the first
	// transaction, so the broker moves the cursor over it.
	out, err := d.Java("testdata/Transactions.java", d.URL(), d.name, "xx", "ab", "c", "x").CombinedOutput()
	require.NoError(t, err, "%s", out)
	start := d.position
	d.expect("abc")
	d.watch()
	d.close()
	d.position = start
	require.Equal(t, []string{"a", "b", "c"}, d.readWithoutLog(3))
	d.watch()
	d.close()
	d.rollOver()
	d.open()
	d.awaitOneLedger(d.watch)
	d.put("d")
	d.expect("d")
}

func TestFromReadsAddedPartitions(t *testing.T) {
	d := newDriver(t, 1)
	d.put("a")
	d.open(KeepPartitions())
	d.expect("a")
	d.admin("POST", "/partitions", "2")
	d.publish(pulsargo.ProducerOptions{Topic: "-partition-1"}, messagesOf("bc")...)
	d.watch()
	added := d.read(2)
	require.Equal(t, "bc", valuesOf(added))
	require.EqualValues(t, 1, added[0].Partition)
	d.open(KeepPartitions())
	d.open()
	require.Contains(t, string(d.position), `"partitioning":"source"`)
	servertest.RequirePermanent(t, d.tryOpen(ByKey()), "would move keys to other partitions; remove pulsar.ByKey()")
}

func TestFromKeepsPartitionsOnlyForANewCopy(t *testing.T) {
	d := newDriver(t, 2)
	brokers := kafkatest.Start(t).Addrs()
	kafkatest.CreateTopic(t, brokers, "new", 2, nil)
	kafkatest.CreateTopic(t, brokers, "old", 2, nil)
	ingest := func(id, topic string, opts ...FromOption) *apptest.Run {
		cfg := stream.Config{Brokers: brokers, ID: id, Logger: new(apptest.Log).Logger()}
		return apptest.Start(t, func(ctx context.Context) error {
			return stream.Ingest(ctx, cfg, From(d.cluster, d.name, id, topic, opts...))
		})
	}
	expect := func(run *apptest.Run, topic, want string) {
		t.Helper()
		kafkatest.Eventually(t, timeout, func() error {
			copied := kafkatest.ReadAll(t, brokers, topic, kgo.ReadCommitted())
			if got := valuesOf(copied[0]) + "|" + valuesOf(copied[1]); got != want {
				return fmt.Errorf("topic %s has %q, want %q", topic, got, want)
			}
			return nil
		})
		run.Stop()
	}
	publish := func(value string) { // Kafka's hash of the key gives partition 0
		d.publish(pulsargo.ProducerOptions{Topic: "-partition-1"}, &pulsargo.ProducerMessage{Key: "a", Payload: []byte(value)})
	}
	for _, id := range []string{"new", "old", "again"} { // so that Pulsar keeps the messages for each copy
		d.admin("PUT", "/subscription/"+id, `{"ledgerId":-1,"entryId":-1}`)
	}
	publish("x")
	expect(ingest("new", "new"), "new", "|x")
	expect(ingest("old", "old", ByKey()), "old", "x|")
	publish("y")
	expect(ingest("new", "new"), "new", "|xy")
	expect(ingest("old", "old"), "old", "xy|")

	require.ErrorContains(t, ingest("again", "absent").Wait(), "cannot use the destination topic absent")
	require.ErrorContains(t, ingest("again", "old").Wait(), "keys could move to other partitions; add pulsar.ByKey()")
	expect(ingest("again", "old", ByKey()), "old", "xyxy|")
}

func TestFromWarnsIfItMixesPartitionsAndKeepsDoingSo(t *testing.T) {
	d, log := newDriver(t, 2), new(apptest.Log)
	d.publish(pulsargo.ProducerOptions{Topic: "-partition-1"}, messagesOf("a")...)
	cfg := stream.Config{Brokers: kafkatest.Fake(t, kfake.SeedTopics(1, "out")).ListenAddrs(), ID: "copy", Logger: log.Logger()}
	ingest := func(opts ...FromOption) *apptest.Run {
		return apptest.Start(t, func(ctx context.Context) error {
			return stream.Ingest(ctx, cfg, From(d.cluster, d.name, subscription, "out", opts...))
		})
	}
	run := ingest()
	kafkatest.Eventually(t, timeout, func() error {
		if copied := valuesOf(kafkatest.ReadAll(t, cfg.Brokers, "out", kgo.ReadCommitted())[0]); copied != "a" {
			return fmt.Errorf("copied %q", copied)
		}
		return nil
	})
	run.Stop()
	require.Len(t, log.Lines("WARN", "mixes the source's partitions", "add pulsar.KeepPartitions()"), 1)
	require.ErrorContains(t, ingest(KeepPartitions()).Wait(), "would move keys to other partitions; remove pulsar.KeepPartitions()")
}

func TestFromGoesBackForTheEarlierChunksOfAMessage(t *testing.T) {
	d := newDriver(t, 0)
	d.put("a")
	d.publish(pulsargo.ProducerOptions{DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: 3},
		&pulsargo.ProducerMessage{Payload: []byte("onetwo")})
	d.admin("POST", "/subscription/"+subscription+"/skip/2", "")
	d.open()
	between := d.position
	_, err := d.step()
	servertest.RequireTransient(t, err, "begins before the position")
	require.NoError(t, d.source.Open(t.Context(), between))
	require.Equal(t, "onetwo", valuesOf(d.read(1)))

	require.NoError(t, d.source.Open(t.Context(), between))
	d.source.isRewound = true // as if the first chunk were deleted
	rejected := d.read(1)[0]
	require.Equal(t, "two", string(rejected.Value))
	require.Contains(t, fmt.Sprint(rejected.Context), "cause")
}

// mockCrypto marks messages as encrypted, and leaves their payload readable.
type mockCrypto struct {
	crypto.MessageCrypto
	crypto.KeyReader
}

func (mockCrypto) Encrypt(_ []string, _ crypto.KeyReader, m crypto.MessageMetadataSupplier, payload []byte) ([]byte, error) {
	m.UpsertEncryptionKey(*crypto.NewEncryptionKeyInfo("name", []byte("key"), nil))
	return payload, nil
}

func TestFromAppliesTheErrorPolicyToEntriesThatTheClientDrops(t *testing.T) {
	d := newDriver(t, 0)
	d.publish(pulsargo.ProducerOptions{DisableBatching: true}, &pulsargo.ProducerMessage{Key: "empty", Payload: []byte{}})
	encryption := &pulsargo.ProducerEncryptionInfo{Keys: []string{"name"}, KeyReader: mockCrypto{}, MessageCrypto: mockCrypto{}}
	d.publish(pulsargo.ProducerOptions{DisableBatching: true, Encryption: encryption}, &pulsargo.ProducerMessage{Payload: []byte("secret")})

	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, "out", "dead")).ListenAddrs()
	cfg := stream.Config{Brokers: brokers, ID: "copy", Logger: new(apptest.Log).Logger()}
	ingest := func(ctx context.Context) error {
		s := From(d.cluster, d.name, subscription, "out").(*source)
		s.audit = nil // the client's log must suffice
		return stream.Ingest(ctx, cfg, s)
	}
	require.ErrorContains(t, apptest.Start(t, ingest).Wait(), "empty and without properties")
	require.Zero(t, d.ledgers().cursor.Entry, "nothing may be acknowledged")
	d.rollOver()
	d.put("ab")
	cfg.OnError = stream.DeadLetter("dead")
	apptest.Start(t, ingest)
	kafkatest.Eventually(t, timeout, func() error {
		copies := kafkatest.ReadAll(t, brokers, "out", kgo.ReadCommitted())[0]
		letters := kafkatest.ReadAll(t, brokers, "dead", kgo.ReadCommitted())[0]
		if valuesOf(copies) != "ab" || valuesOf(letters) != "secret" || len(letters) != 2 || string(letters[0].Key) != "empty" {
			return fmt.Errorf("copied %q, and %d dead letters have %q", valuesOf(copies), len(letters), valuesOf(letters))
		}
		return nil
	})
}
