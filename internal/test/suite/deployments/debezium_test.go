package deployments

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A creditChange is an event of Debezium. Without a credit, it is a delete.
type creditChange struct {
	partition  int32
	key        string
	lsn, scale int
	unscaled   uint32
}

func (w *world) capture(changes ...creditChange) {
	const event = `{"schema":{"fields":[{"field":"after","fields":[{"field":"credit","name":"org.apache.kafka.connect.data.Decimal",` +
		`"parameters":{"scale":"%d"}}]}]},"payload":{%s,"source":{"lsn":%d}}}`
	for _, c := range changes {
		body := `"op":"d"`
		if c.unscaled != 0 {
			body = fmt.Sprintf(`"op":"u","after":{"credit":%q}`, base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, c.unscaled)))
		}
		kafkatest.Produce(w.t, w.addrs, &kgo.Record{
			Topic: "in", Partition: c.partition, Timestamp: morning.Add(time.Duration(c.lsn) * time.Minute),
			Key: fmt.Appendf(nil, `{"id":%q}`, c.key), Value: fmt.Appendf(nil, event, c.scale, body, c.lsn),
		})
	}
}

// capturedCredits writes the credits of a Debezium table, in cents, to the sinks.
func capturedCredits[F any](read func(F) *big.Rat, sinks ...string) release {
	return func(top *stream.Topology) {
		table := debezium.Table[string, struct{ Credit F }](top, "in", stream.OnError(stream.Skip()))
		for _, sink := range sinks {
			table.Updates().Map(func(row struct{ Credit F }) int64 {
				return new(big.Rat).Mul(read(row.Credit), big.NewRat(100, 1)).Num().Int64()
			}).To(topic(sink))
		}
	}
}

func withScale2(unscaled []byte) *big.Rat { return debezium.Decimal(unscaled, 2) }

func TestDebeziumTableKeepsItsPositionsInABackfillAndARollback(t *testing.T) {
	first, second := capturedCredits(withScale2, "out"), capturedCredits(withScale2, "out", "new")
	older := []creditChange{{0, "ann", 1, 2, 1}, {0, "bob", 2, 2, 1}}
	for name, next := range map[string]release{
		"sink":      second.backfill("new", 1),
		"table":     second.backfill("in", 1),
		"since":     second.backfill("in", 1, stream.Since(morning.Add(time.Hour))),
		"positions": second.backfill("in-newest", 1),
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(first)
				w.capture(creditChange{1, "ann", 3, 2, 1250}, creditChange{1, "bob", 4, 2, 0})
				w.capture(older...)
				w.hasRows("out", "ann=1250")
				id := w.deploy(next)
				w.capture(older...)
				w.capture(creditChange{1, "cat", 6, 2, 7})
				w.hasRows("new", "ann=1250", "cat=7")
				w.deployWith(first, deploy.Options{Rollback: id, ReplayOutputs: name != "sink"})
				w.capture(older...)
				w.capture(creditChange{0, "cat", 5, 2, 1}, creditChange{0, "dan", 7, 2, 8})
				w.hasRows("out", "ann=1250", "cat=7", "dan=8")
			})
		})
	}
}

func TestBackfillRepairsADebeziumTableAfterAChangeOfScale(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(capturedCredits(withScale2, "out"))
		w.capture(creditChange{0, "ann", 1, 2, 100}, creditChange{0, "bob", 2, 2, 200}, creditChange{0, "ann", 4, 4, 125000})
		w.hasRows("out", "ann=100", "bob=200")
		w.deploy(capturedCredits(func(r *big.Rat) *big.Rat { return r }, "out").backfill("in-newest", 1, stream.CorrectSinks()))
		w.capture(creditChange{1, "ann", 3, 2, 1}, creditChange{0, "bob", 5, 4, 30000})
		w.hasRows("out", "ann=1250", "bob=300")
	})
}

func TestMigrationAndSnapshotRepairADebeziumTableAfterAChangeOfScale(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(capturedCredits(withScale2, "out"))
		w.capture(creditChange{0, "ann", 1, 2, 100}, creditChange{0, "bob", 2, 2, 200}, creditChange{0, "cat", 3, 2, 300})
		w.capture(creditChange{0, "ann", 4, 4, 125000}, creditChange{0, "cat", 5, 4, 0})
		w.hasRows("out", "ann=100", "bob=200")
		w.deleteRecords("in")
		w.deploy(capturedCredits(func(r *big.Rat) *big.Rat { return r }, "out").and(func(top *stream.Topology) {
			for _, name := range []string{"in", "in-by-key"} {
				top.Migrate(name, func(old struct{ Credit []byte }) (struct{ Credit *big.Rat }, error) {
					return struct{ Credit *big.Rat }{withScale2(old.Credit)}, nil
				})
			}
		}))
		w.capture(creditChange{0, "ann", 6, 4, 125000}, creditChange{0, "bob", 6, 4, 20000})
		w.hasRows("out", "ann=1250", "bob=200")
	})
}

func TestRedrivenDebeziumEventDoesNotReplaceAnIncrementalSnapshot(t *testing.T) {
	type customer struct{ Credit int64 }
	const failing, repaired = `{"op":"u","after":{"credit":"?"},"source":{"lsn":2},"ts_ms":2}`,
		`{"op":"u","after":{"credit":2},"source":{"lsn":2},"ts_ms":2}`
	simulate(t, func(t *testing.T, w *world) {
		w.start(func(top *stream.Topology) {
			debezium.Table[string, customer](top, "in", stream.OnError(stream.DeadLetter("failed"))).
				Updates().Map(func(c customer) int64 { return c.Credit }).To(topic("out"))
		})
		for key, events := range map[string][]string{
			`{"id":"ann"}`: {failing, `{"op":"r","after":{"credit":3},"source":{"lsn":null},"ts_ms":3}`},
			`{"id":"bob"}`: {`{"op":"r","after":{"credit":1},"source":{"lsn":null},"ts_ms":1}`, failing},
		} {
			for _, event := range events {
				kafkatest.Produce(t, w.addrs, &kgo.Record{Topic: "in", Key: []byte(key), Value: []byte(event), Timestamp: morning})
			}
		}
		w.hasRows("out", "ann=3", "bob=1")
		w.redrive(map[string]string{failing: repaired})
		w.hasRows("out", "ann=3", "bob=2")
	})
}

// creditsByDay reads a table whose key is a date.
func creditsByDay[K any](toTime func(K) time.Time) release {
	return func(top *stream.Topology) {
		debezium.Table[K, struct{ Credit int64 }](top, "in", stream.OnError(stream.Skip())).Updates().
			Map(func(row struct{ Credit int64 }) int64 { return row.Credit }).
			SelectKeyRecord(func(r stream.Record[K, int64]) string { return toTime(r.Key).UTC().Format(time.DateOnly) }).To(topic("out"))
	}
}

func TestBackfillRepairsADebeziumTableAfterItsKeyHasChangedItsUnit(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		update := func(unit string, day, credit int) {
			const key = `{"schema":{"fields":[{"field":"day","name":"io.debezium.time.%s"}]},"payload":{"day":%d}}`
			kafkatest.Produce(t, w.addrs, &kgo.Record{
				Topic: "in", Timestamp: morning, Key: fmt.Appendf(nil, key, unit, day),
				Value: fmt.Appendf(nil, `{"op":"u","after":{"credit":%d}}`, credit),
			})
		}
		w.start(creditsByDay(func(days int64) time.Time { return time.Unix(days*86400, 0) }))
		update("Date", 1, 1)
		update("Timestamp", 86_400_000, 2)
		w.hasRows("out", "1970-01-02=1")
		w.deploy(creditsByDay(stream.Identity[time.Time]).backfill("in-newest", 1))
		update("Timestamp", 86_400_000, 3)
		w.hasRows("out", "1970-01-02=3")
	})
}
