package main

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const comparedProperties = `column.exclude.list=public.whole.secret
topic.creation.default.partitions=1
topic.creation.default.replication.factor=1
`

// variants are the compared settings. The prefix is also the name of the connector and its slot.
var variants = []struct {
	cdc.Debezium
	properties string
}{
	{cdc.Debezium{Prefix: "dz_precise", Truncates: true}, "skipped.operations=none\n"},
	{cdc.Debezium{Prefix: "dz_string", Decimals: cdc.DecimalString}, "decimal.handling.mode=string\n"},
	{cdc.Debezium{Prefix: "dz_double", Decimals: cdc.DecimalDouble, NoTombstones: true},
		"decimal.handling.mode=double\ntombstones.on.delete=false\n"},
}

const withSchemas = `key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
`

// TestDebeziumFormat gives Debezium and Weir the same tables and changes, and compares their topics.
func TestDebeziumFormat(t *testing.T) {
	kafkatest.Require(t, kafkatest.Missing()+java.Missing()+pgtest.Missing())
	tcpPort, err := port.Reserve()
	require.NoError(t, err)
	pool := pgtest.Start(t, append(pgtest.Logical, "listen_addresses='127.0.0.1'", fmt.Sprint("port=", tcpPort))...).Pool(t, comparedTables())
	ctx, cancel := context.WithTimeout(t.Context(), runTimeout)
	defer cancel()
	r := &run{name: pool.Config().ConnConfig.Database, port: tcpPort, brokers: kafkatest.Shared(t).Addrs(), dir: t.TempDir()}
	ctx, r.fail = context.WithCancelCause(ctx)
	ownBrokers := kafkatest.Fake(t, kfake.NumBrokers(1)).ListenAddrs()

	connectors := []string{fmt.Sprintf(connectorProperties, "dz_schemas", r.name, r.port) + comparedProperties + withSchemas}
	for _, v := range variants {
		connectors = append(connectors, fmt.Sprintf(connectorProperties, v.Prefix, r.name, r.port)+comparedProperties+v.properties)
		source := cdc.TablesWith(r.dsn(r.name), "weir_"+v.Prefix, "pub", cdc.Options{
			Debezium: &v.Debezium, Keyless: []string{"public.keyless"}, ExcludeColumns: []string{"public.whole.secret"},
			CreateTopics: &cdc.NewTopics{Partitions: 1, Configs: map[string]string{"cleanup.policy": "delete"}},
		})
		apptest.Start(t, func(ctx context.Context) error {
			return stream.Ingest(ctx, stream.Config{Brokers: ownBrokers, ID: "weir-" + v.Prefix}, source)
		})
	}
	require.NoError(t, r.launchConnect(ctx, connectors...))
	theirs, ours := newTopics(t, r.brokers), newTopics(t, ownBrokers)
	defer theirs.delete() // the broker is shared with a repetition of the test
	defer r.reader.Kill()
	for _, v := range variants {
		for _, table := range []string{"samples", "plain", "whole", "keyless", "last"} {
			ours.await(ctx, v.Prefix+".public."+table, 1)
		}
		theirs.await(ctx, v.Prefix+".public.last", 1)
	}
	theirs.await(ctx, "dz_schemas.public.last", 1)
	for _, statements := range changes {
		_, err := pool.Exec(ctx, statements)
		require.NoError(t, err, statements)
	}
	for _, v := range variants {
		ours.await(ctx, v.Prefix+".public.last", 2)
		theirs.await(ctx, v.Prefix+".public.last", 2)
	}
	theirs.await(ctx, "dz_schemas.public.last", 2)
	compareTopics(ctx, t, theirs, ours)

	theirs.await(ctx, "dz_schemas.public.plain", len(ours.records["dz_precise.public.plain"]))
	checkTable(t, theirs.records["dz_schemas.public.plain"])
	checkTable(t, theirs.records["dz_double.public.plain"])
	checkTable(t, ours.records["dz_precise.public.plain"])
}

// topics collects the records of all connectors.
type topics struct {
	t       *testing.T
	client  *kgo.Client
	brokers []string
	records map[string][]*kgo.Record
}

func newTopics(t *testing.T, brokers []string) *topics {
	return &topics{t, kafkatest.NewClient(t, brokers, kgo.ConsumeTopics("^dz_"), kgo.ConsumeRegex(), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(200*time.Millisecond)),
		brokers, map[string][]*kgo.Record{}}
}

func (s *topics) await(ctx context.Context, topic string, n int) {
	for len(s.records[topic]) < n {
		for r := range s.client.PollFetches(ctx).RecordsAll() {
			s.records[r.Topic] = append(s.records[r.Topic], r)
		}
		require.NoError(s.t, context.Cause(ctx), "topic %s has %d of %d records", topic, len(s.records[topic]), n)
	}
}

func (s *topics) names() []string {
	listed, err := kadm.NewClient(s.client).ListTopics(s.t.Context())
	require.NoError(s.t, err)
	return slices.DeleteFunc(listed.Names(), func(name string) bool {
		return !strings.HasPrefix(name, "dz_") || strings.HasPrefix(name, "dz_schemas")
	})
}

func (s *topics) delete() {
	_, err := kadm.NewClient(s.client).DeleteTopics(s.t.Context(), slices.Collect(maps.Keys(s.records))...)
	require.NoError(s.t, err)
}

func compareTopics(ctx context.Context, t *testing.T, theirs, ours *topics) {
	seen := map[difference]bool{}
	for _, topic := range ours.names() {
		got := kafkatest.ReadAll(t, ours.brokers, topic, kgo.ReadCommitted())[0]
		ours.await(ctx, topic, len(got))
		theirs.await(ctx, topic, len(got))
		want := kafkatest.ReadAll(t, theirs.brokers, topic, kgo.ReadCommitted())[0]
		require.Len(t, got, len(want), topic)
		for i := range got {
			a, b := fieldsOf(t, want[i]), fieldsOf(t, got[i])
			require.Len(t, b, len(a), "%s\n%s\n%s", topic, want[i].Value, got[i].Value)
			for n := range a {
				if d := (difference{a[n], b[n]}); slices.Contains(differences, d) {
					seen[d] = true
				} else {
					assert.Equal(t, a[n], b[n], "topic %s, key %s", topic, got[i].Key)
				}
			}
		}
	}
	require.Equal(t, theirs.names(), ours.names()) // not earlier: Debezium creates its topics in any order
	require.Len(t, seen, len(differences), "each listed difference occurs")
}

// fieldsOf returns the key, the headers and each field of the value as name=bytes, in order. It leaves out the values that are expected to
// differ.
func fieldsOf(t *testing.T, r *kgo.Record) []string {
	headers := stream.Headers(r.Headers)
	fields := []string{fmt.Sprintf("key=%s, null=%t", r.Key, r.Key == nil),
		fmt.Sprintf("old=%s, new=%s", headers.Get("__debezium.oldkey"), headers.Get("__debezium.newkey"))}
	if r.Value == nil {
		return fields
	}
	own := []string{"ts_ms", "ts_us", "ts_ns", "source.version", "source.sequence"}
	if bytes.Contains(r.Value, []byte(`"op":"r"`)) {
		own = append(own, "source.snapshot", "source.ts_ms", "source.ts_us", "source.ts_ns", "source.txId", "source.lsn")
	}
	members(t, r.Value, func(name string, value []byte) {
		if value[0] != '{' {
			fields = append(fields, name+"="+string(value))
			return
		}
		members(t, value, func(inner string, value []byte) { fields = append(fields, name+"."+inner+"="+string(value)) })
	})
	for i, field := range fields {
		if name, _, _ := strings.Cut(field, "="); slices.Contains(own, name) {
			fields[i] = name
		}
	}
	return fields
}

func members(t *testing.T, object []byte, f func(name string, value []byte)) {
	d := jsontext.NewDecoder(bytes.NewReader(object))
	_, err := d.ReadToken()
	for require.NoError(t, err); d.PeekKind() != '}'; {
		token, err := d.ReadToken()
		require.NoError(t, err)
		name := token.String()
		value, err := d.ReadValue()
		require.NoError(t, err)
		f(name, bytes.Clone(value))
	}
}

// checkTable reads the records of the table plain with package debezium.
func checkTable(t *testing.T, records []*kgo.Record) {
	type row struct {
		N     json.Number `json:"n"`
		Added int         `json:"added"`
	}
	top := stream.New("app")
	debezium.Table[int, row](top, "plain")
	d := streamtest.New(t, top)
	for _, r := range records {
		d.SendBytes("plain", 0, r.Key, r.Value, r.Timestamp)
	}
	require.Equal(t, map[int]row{3: {N: "3"}, 4: {Added: 19723}}, maps.Collect(d.Store[int, row]("plain")))
}
