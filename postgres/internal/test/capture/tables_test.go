package capture

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/stream"
)

func (d database) exec(t *testing.T, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		_, err := d.pool.Exec(t.Context(), statement)
		require.NoError(t, err, statement)
	}
}

// capture runs a source for the publication "pub", whose topics have the names of the tables.
func (d database) capture(t *testing.T, cfg stream.Config) (*stream.Ingester, *apptest.Run) {
	cfg.ID = slotOf(d.Address())
	in, err := stream.NewIngester(cfg, cdc.Tables(d.Address(), cfg.ID, "pub", nil))
	require.NoError(t, err)
	return in, apptest.Start(t, in.Run)
}

// reader returns a function that waits for the next n records of the topics, and returns them as "topic operation key", sorted.
func reader(t *testing.T, brokers []string, topics ...string) func(n int) []string {
	consumer := kafkatest.NewClient(t, brokers, kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(100*time.Millisecond))
	return func(n int) (lines []string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), deadline)
		defer cancel()
		for len(lines) < n {
			for _, r := range consumer.PollRecords(ctx, n-len(lines)).Records() {
				lines = append(lines, fmt.Sprintf("%s %s %s", r.Topic, stream.Headers(r.Headers).Get(cdc.OperationHeader), r.Key))
			}
			require.NoError(t, ctx.Err(), "after %d of %d records", len(lines), n)
		}
		return slices.Sorted(slices.Values(lines))
	}
}

func TestTableWaitsForItsTopicInsteadOfBecomingDeadLetters(t *testing.T) {
	d := newDatabase(t, "", "CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE late (id int PRIMARY KEY)", "INSERT INTO late VALUES (1)",
		"INSERT INTO a VALUES (1)", "CREATE PUBLICATION pub FOR TABLE a, late")
	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, "public.a", "rejected")).ListenAddrs()
	in, _ := d.capture(t, stream.Config{Brokers: brokers, OnError: stream.DeadLetter("rejected")})
	next := reader(t, brokers, "public.a")
	require.Equal(t, []string{"public.a snapshot 1"}, next(1))
	kafkatest.Eventually(t, deadline, func() error {
		if err := in.Ready(); err == nil || !strings.Contains(err.Error(), "create the topic") {
			return fmt.Errorf("the missing topic is not reported: %v", err)
		}
		return nil
	})
	d.exec(t, "INSERT INTO late VALUES (2); INSERT INTO a VALUES (2)")
	require.Equal(t, []string{"public.a insert 2"}, next(1))

	kafkatest.CreateTopic(t, brokers, "public.late", 1, nil)
	require.Equal(t, []string{"public.late snapshot 1", "public.late snapshot 2"}, reader(t, brokers, "public.late")(2))
	kafkatest.Eventually(t, deadline, in.Ready)
	require.Empty(t, slices.Concat(kafkatest.ReadAll(t, brokers, "rejected", kgo.ReadCommitted())...))
}

// With WEIR_TESTS=thorough, there are 10,000 partitions and tables.
func TestManyTablesAndPartitions(t *testing.T) {
	partitions, tables := size(900, 9000), size(100, 1000)
	d := newDatabase(t, "", "CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY LIST (id)", "CREATE PUBLICATION pub FOR ALL TABLES")
	topics := []string{"public.t"}
	for i := range partitions {
		d.exec(t, fmt.Sprintf("CREATE TABLE p%d PARTITION OF t FOR VALUES IN (%[1]d); INSERT INTO p%[1]d VALUES (%[1]d, 0)", i))
	}
	for i := range tables {
		d.exec(t, fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY); INSERT INTO t%[1]d VALUES (0)", i))
		topics = append(topics, fmt.Sprint("public.t", i))
	}
	cfg := stream.Config{Brokers: kafkatest.Fake(t, kfake.SeedTopics(1, topics...)).ListenAddrs()}
	next, began := reader(t, cfg.Brokers, topics...), time.Now()
	_, run := d.capture(t, cfg)
	require.Len(t, slices.Compact(next(partitions+tables)), partitions+tables)
	t.Logf("copied %d tables and partitions in %v", partitions+tables, time.Since(began))
	d.exec(t, "UPDATE p0 SET n = 1")
	require.Equal(t, []string{"public.t update 0"}, next(1))

	require.NoError(t, run.TryStop())
	d.exec(t, "DELETE FROM p7; DELETE FROM t7; CREATE TABLE added PARTITION OF t FOR VALUES IN (-1); INSERT INTO added VALUES (-1, 0)")
	d.capture(t, cfg)
	require.Equal(t, []string{"public.t delete 7", "public.t snapshot -1", "public.t7 delete 0"}, next(3))
}

func TestTopicsAreCreatedOnRequest(t *testing.T) {
	d := newDatabase(t, "", "CREATE TABLE made (id int PRIMARY KEY)", "CREATE TABLE made_log (n int)", "CREATE PUBLICATION pub FOR ALL TABLES",
		"INSERT INTO made VALUES (1); INSERT INTO made_log VALUES (1)")
	brokers, slot := kafkatest.Shared(t).Addrs(), slotOf(d.Address())
	in, err := stream.NewIngester(stream.Config{Brokers: brokers, ID: slot}, cdc.TablesWith(d.Address(), slot, "pub", cdc.Options{
		Debezium: &cdc.Debezium{Prefix: slot, Truncates: true}, Keyless: []string{"public.made_log"},
		CreateTopics: &cdc.NewTopics{Partitions: 3, Configs: map[string]string{"retention.ms": "-1"}},
	}))
	require.NoError(t, err)
	apptest.Start(t, in.Run)
	keyed, keyless := slot+".public.made", slot+".public.made_log"
	next := reader(t, brokers, keyed, keyless)
	require.Equal(t, []string{keyed + ` snapshot {"id":1}`, keyless + " snapshot "}, next(2))
	require.Len(t, kafkatest.ReadAll(t, brokers, keyed, kgo.ReadCommitted()), 3)

	d.exec(t, "TRUNCATE made, made_log")
	require.Equal(t, []string{keyless + " truncate "}, next(1))
	require.ErrorContains(t, in.Ready(), "set its cleanup.policy to delete")
	kafkatest.SetTopicConfigs(t, brokers, keyed, map[string]string{"cleanup.policy": "delete"})
	require.Equal(t, []string{keyed + " truncate "}, next(1))
	kafkatest.Eventually(t, deadline, in.Ready)
}

func TestTableWaitsForTheACLToCreateItsTopic(t *testing.T) {
	d := newDatabase(t, "", "CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR TABLE t")
	cluster, slot := kafkatest.Fake(t), slotOf(d.Address())
	var granted atomic.Bool
	cluster.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
		req := r.(*kmsg.CreateTopicsRequest)
		if cluster.KeepControl(); granted.Load() || req.Topics[0].Topic != "public.t" {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = append(resp.Topics, kmsg.CreateTopicsResponseTopic{Topic: "public.t", ErrorCode: kerr.TopicAuthorizationFailed.Code})
		return resp, nil, true
	})
	in, err := stream.NewIngester(stream.Config{Brokers: cluster.ListenAddrs(), ID: slot},
		cdc.TablesWith(d.Address(), slot, "pub", cdc.Options{CreateTopics: &cdc.NewTopics{}}))
	require.NoError(t, err)
	apptest.Start(t, in.Run)
	kafkatest.Eventually(t, deadline, func() error {
		if err := in.Ready(); !strings.Contains(fmt.Sprint(err), "needs the Create ACL") {
			return fmt.Errorf("the source reports %v", err)
		}
		return nil
	})
	granted.Store(true)
	require.Equal(t, []string{"public.t snapshot 1"}, reader(t, cluster.ListenAddrs(), "public.t")(1))
}
