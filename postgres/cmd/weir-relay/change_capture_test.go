package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/postgres/outbox"
)

func TestVariablesOfTheRemedies(t *testing.T) {
	t.Setenv("CDC_ACCEPT_DRIFT", "a, b@0/10")
	t.Setenv("CDC_DISTINCT_KEYS", "c")
	t.Setenv("CDC_DEBEZIUM_PREFIX", "shop")
	t.Setenv("CDC_DEBEZIUM_SKIP_TRUNCATES", "false")
	o, err := captureOptions()
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b@0/10"}, o.AcceptDrift)
	require.Equal(t, []string{"c"}, o.DistinctKeys)
	require.True(t, o.Debezium.Truncates)
}

func topicReader(t *testing.T, brokers []string, topic string) func() string {
	consumer := kafkatest.NewClient(t, brokers, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(100*time.Millisecond))
	return func() string {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		for {
			records := consumer.PollRecords(ctx, 1).Records()
			if require.NoError(t, ctx.Err()); len(records) > 0 {
				return string(records[0].Key) + "=" + string(records[0].Value)
			}
		}
	}
}

func TestChangeCapture(t *testing.T) {
	pool := pgtest.SharedLogical(t).Pool(t, outbox.Schema, "CREATE TABLE orders (id int PRIMARY KEY)", "INSERT INTO orders VALUES (1)",
		"CREATE PUBLICATION shop FOR TABLE orders")
	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, "db.orders", "events", "rejected")).ListenAddrs()
	t.Setenv("DATABASE_URL", pool.Config().ConnString())
	t.Setenv("WEIR_BROKERS", brokers[0])
	t.Setenv("WEIR_INSTANCE", "pod-0")

	t.Run("tables", func(t *testing.T) {
		t.Setenv("CDC_SLOT", "tables")
		t.Setenv("CDC_PUBLICATION", "shop")
		t.Setenv("CDC_TOPICS", "public.oders=,db.{table}")
		require.ErrorContains(t, run(t.Context(), io.Discard), "CDC_TOPICS lists public.oders")
		t.Setenv("CDC_TOPICS", "public.orders=db.orders")
		address, next := start(t), topicReader(t, brokers, "db.orders")
		require.Equal(t, `1={"id":1}`, next())
		_, err := pool.Exec(t.Context(), "DELETE FROM orders")
		require.NoError(t, err)
		require.Equal(t, "1=", next())
		await(t, address+"/readyz", http.StatusOK, "^ready$")
		await(t, address+"/metrics", http.StatusOK, `^weir_ingest_retained_bytes\{app="tables",instance_id="pod-0"\} \d`)
	})
	t.Run("in place of Debezium", func(t *testing.T) {
		_, err := pool.Exec(t.Context(), "ALTER TABLE orders ADD card int, ADD total numeric, REPLICA IDENTITY FULL;"+
			"INSERT INTO orders VALUES (2)")
		require.NoError(t, err)
		_, err = pool.Exec(t.Context(), "SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')")
		require.NoError(t, err)
		_, err = pool.Exec(t.Context(), "INSERT INTO orders VALUES (3, 4111, 1.50)")
		require.NoError(t, err)
		t.Setenv("CDC_SLOT", "debezium")
		t.Setenv("CDC_DEBEZIUM_DECIMALS", "string")
		require.ErrorContains(t, run(t.Context(), io.Discard), "CDC_DEBEZIUM_DECIMALS needs CDC_PUBLICATION")
		t.Setenv("CDC_PUBLICATION", "shop")
		require.ErrorContains(t, run(t.Context(), io.Discard), "need CDC_DEBEZIUM_PREFIX")
		t.Setenv("CDC_DEBEZIUM_PREFIX", "shop")
		t.Setenv("CDC_SNAPSHOT", "no")
		require.ErrorContains(t, run(t.Context(), io.Discard), "use true or false")
		t.Setenv("CDC_SNAPSHOT", "false")
		t.Setenv("CDC_EXCLUDE_COLUMNS", "public.orders.card")
		t.Setenv("CDC_NEW_TOPIC_PARTITIONS", "2")
		await(t, start(t)+"/readyz", http.StatusOK, "^ready$")
		require.Contains(t, topicReader(t, brokers, "shop.public.orders")(), `{"id":3}={"before":null,"after":{"id":3,"total":"1.50"},`)
	})
	t.Run("outbox", func(t *testing.T) {
		t.Setenv("CDC_SLOT", "outbox")
		t.Setenv("CDC_DEAD_LETTER_TOPIC", "rejected")
		require.NoError(t, pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error {
			return outbox.Write(t.Context(), tx, outbox.Event{Topic: "no such topic", AggregateID: "6", Payload: []byte("lost")},
				outbox.Event{Topic: "events", AggregateID: "7", Payload: []byte("paid")})
		}))
		start(t)
		require.Equal(t, "7=paid", topicReader(t, brokers, "events")())
		require.Equal(t, "6=lost", topicReader(t, brokers, "rejected")())
	})
}

func TestLostPartitionIsRepairedUnlessItsRowsAreKept(t *testing.T) {
	pool := pgtest.SharedLogical(t).Pool(t, "CREATE TABLE visits (day int PRIMARY KEY) PARTITION BY LIST (day)",
		"CREATE TABLE past PARTITION OF visits FOR VALUES IN (1); CREATE TABLE recent PARTITION OF visits DEFAULT",
		"INSERT INTO visits VALUES (1), (2); CREATE PUBLICATION site FOR TABLE visits")
	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, "public.visits")).ListenAddrs()
	t.Setenv("DATABASE_URL", pool.Config().ConnString())
	t.Setenv("WEIR_BROKERS", brokers[0])
	t.Setenv("CDC_SLOT", "visits")
	t.Setenv("CDC_PUBLICATION", "site")
	next := topicReader(t, brokers, "public.visits")
	t.Run("copied", func(t *testing.T) {
		start(t)
		require.ElementsMatch(t, []string{`1={"day":1}`, `2={"day":2}`}, []string{next(), next()})
	})
	_, err := pool.Exec(t.Context(), "DROP TABLE past; INSERT INTO visits VALUES (3)")
	require.NoError(t, err)
	t.Run("kept", func(t *testing.T) {
		t.Setenv("CDC_ACCEPT_DRIFT", "public.visits@0/1") // an earlier drift, whose rows a repair would delete
		address := start(t)
		require.Equal(t, `3={"day":3}`, next())
		await(t, address+"/readyz", http.StatusOK, "^ready$")
		await(t, address+"/metrics", http.StatusOK, `^weir_ingest_warnings\S* 1$`, `^weir_ingest_problems\S* 0$`)
	})
	address := start(t)
	require.Equal(t, []string{`2={"day":2}`, `3={"day":3}`, "1="}, []string{next(), next(), next()})
	await(t, address+"/metrics", http.StatusOK, `^weir_ingest_active\S* 1$`, `^weir_ingest_warnings\S* 0$`)
}

func TestHelpDoesNotStartTheRelay(t *testing.T) {
	var stdout, stderr strings.Builder
	require.True(t, checkArguments(nil, &stdout, &stderr))
	require.Empty(t, stdout.String()+stderr.String())
	require.True(t, checkArguments([]string{"-brokers"}, &stdout, &stderr))
	require.Contains(t, stderr.String(), "ignores its arguments")
	require.False(t, checkArguments([]string{"--help"}, &stdout, &stderr))
	require.Contains(t, stdout.String(), "CDC_SLOT")
}

func TestTopicMapping(t *testing.T) {
	topic, _, err := parseTopics("public.orders = orders, public.audit=, db.{schema}.{table}")
	require.NoError(t, err)
	require.Equal(t, []string{"orders", "", "db.crm.leads"}, []string{topic("public.orders"), topic("public.audit"), topic("crm.leads")})
	topic, _, err = parseTopics("")
	require.NoError(t, err)
	require.Equal(t, "public.orders", topic("public.orders"))

	for list, want := range map[string]string{
		"orders": "must contain {table}", "{db}.{table}": "no placeholder other", "{table},x.{table}": "both patterns",
		"orders=orders": "lacks its schema", "a.b=x,a.b=y": "listed twice",
	} {
		_, _, err := parseTopics(list)
		require.ErrorContains(t, err, want)
	}
}

func TestIncompleteCaptureSettingsDoNotStartThePollingRelay(t *testing.T) {
	t.Setenv("WEIR_BROKERS", kafkatest.Fake(t).ListenAddrs()[0])
	t.Setenv("DATABASE_URL", "postgres:///unused?host="+t.TempDir())
	t.Setenv("CDC_TOPICS", "{table}")
	require.ErrorContains(t, run(t.Context(), io.Discard), "set CDC_SLOT")
	t.Setenv("CDC_SLOT", "shop")
	require.ErrorContains(t, run(t.Context(), io.Discard), "needs CDC_PUBLICATION")
}
