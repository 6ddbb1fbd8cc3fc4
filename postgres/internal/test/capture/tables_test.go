package capture

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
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

// The release stops in the middle of a copy, because a topic is missing. No table may be copied again.
func TestPositionOfAnEarlierReleaseResumes(t *testing.T) {
	const rows = 7000
	d := newDatabase(t, "", "CREATE TYPE mood AS ENUM ('ok')", "CREATE TABLE direct (id mood PRIMARY KEY)", "INSERT INTO direct VALUES ('ok')",
		"CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id)", "CREATE TABLE part PARTITION OF parted DEFAULT",
		"CREATE SCHEMA s", "CREATE TABLE s.t (id int PRIMARY KEY)", "CREATE TABLE large (id int PRIMARY KEY)",
		"CREATE TABLE last (id int PRIMARY KEY)", "INSERT INTO parted VALUES (1); INSERT INTO s.t VALUES (1); INSERT INTO last VALUES (1)",
		fmt.Sprintf("INSERT INTO large SELECT generate_series(1, %d)", rows),
		"CREATE PUBLICATION pub FOR TABLE direct, parted, large, last, TABLES IN SCHEMA s")
	topics := []string{"public.direct", "public.parted", "s.t", "public.large"}
	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, topics...)).ListenAddrs()
	relay, err := measure.BuildRelease(t.Context(), "postgres/cmd/weir-relay", filepath.Join(t.TempDir(), "build"), "5542c78c")
	require.NoError(t, err)
	cmd := exec.Command(relay)
	cmd.Env = append(os.Environ(), "WEIR_BROKERS="+brokers[0], "DATABASE_URL="+d.Address(), "CDC_SLOT="+slotOf(d.Address()),
		"CDC_PUBLICATION=pub", "WEIR_HTTP=127.0.0.1:0")
	old := proc.StartInTest(t, cmd)
	require.True(t, old.ExitsWithin(t.Context(), deadline))
	require.Contains(t, old.Tail(), "create the topic")
	next := reader(t, brokers, topics...)
	copied := next(5000)

	d.exec(t, "DELETE FROM direct; DELETE FROM parted; INSERT INTO s.t VALUES (2); DELETE FROM large WHERE id IN (1, 7000)")
	kafkatest.CreateTopic(t, brokers, "public.last", 1, nil)
	d.capture(t, stream.Config{Brokers: brokers})
	require.Equal(t, []string{"public.last snapshot 1"}, reader(t, brokers, "public.last")(1))
	want := []string{"public.direct snapshot ok", "public.direct delete ok", "public.parted snapshot 1", "public.parted delete 1",
		"s.t snapshot 1", "s.t insert 2", "public.large delete 1"}
	for id := 1; id < rows; id++ {
		want = append(want, fmt.Sprint("public.large snapshot ", id))
	}
	require.Equal(t, slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(append(copied, next(len(want)-len(copied))...))))
	d.exec(t, "INSERT INTO s.t VALUES (3)")
	require.Equal(t, []string{"s.t insert 3"}, next(1))
}

// The upgrade neither copies nor suspends a table. A TRUNCATE stays an event, and partitions with their own keys keep their topic.
func TestPositionOfFormat2Resumes(t *testing.T) {
	relay, err := measure.BuildRelease(t.Context(), "postgres/cmd/weir-relay", filepath.Join(t.TempDir(), "build"), "c6150998")
	require.NoError(t, err)
	for _, viaRoot := range []bool{false, true} {
		options := cdc.Options{ExcludeColumns: []string{"public.t.secret"}}
		rootKey, ownKey, key, prefix := "", "(PRIMARY KEY (id))", "%d", ""
		if viaRoot {
			rootKey, ownKey, key, prefix = ", PRIMARY KEY (id, day)", "", `{"id":%d,"day":%[1]d}`, "shop"
			options.Debezium, options.Topic = &cdc.Debezium{Prefix: prefix}, func(table string) string { return table }
		}
		d := newDatabase(t, "", "CREATE TABLE t (id int, day int, junk int, secret int, n int"+rootKey+") PARTITION BY LIST (day)",
			"CREATE TABLE t1 PARTITION OF t "+ownKey+" FOR VALUES IN (1); CREATE TABLE t2 PARTITION OF t "+ownKey+" FOR VALUES IN (2)",
			"ALTER TABLE t DROP junk; CREATE TABLE u (id int, day int, PRIMARY KEY (id, day))",
			"INSERT INTO t VALUES (1, 1), (2, 2); INSERT INTO u VALUES (1, 1)",
			fmt.Sprintf("CREATE PUBLICATION pub FOR ALL TABLES WITH (publish_via_partition_root = %t)", viaRoot))
		topics, slot := []string{"public.t", "public.u", "public.last"}, slotOf(d.Address())
		brokers := kafkatest.Fake(t, kfake.SeedTopics(1, topics...)).ListenAddrs()
		cmd := exec.Command(relay)
		cmd.Env = append(os.Environ(), "WEIR_BROKERS="+brokers[0], "DATABASE_URL="+d.Address(), "CDC_SLOT="+slot, "CDC_PUBLICATION=pub",
			"WEIR_HTTP=127.0.0.1:0", "CDC_EXCLUDE_COLUMNS=public.t.secret", "CDC_TOPICS={schema}.{table}", "CDC_DEBEZIUM_PREFIX="+prefix)
		old, next := proc.StartInTest(t, cmd), reader(t, brokers, topics[:2]...)
		next(3)
		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.True(t, old.ExitsWithin(t.Context(), deadline))

		d.exec(t, "CREATE TABLE t3 PARTITION OF t "+ownKey+" DEFAULT", "INSERT INTO t VALUES (3, 3); UPDATE t1 SET n = 1",
			"CREATE TABLE last (id int PRIMARY KEY); INSERT INTO last VALUES (1)")
		want := []string{fmt.Sprintf("public.t snapshot "+key, 3), fmt.Sprintf("public.t update "+key, 1)}
		if viaRoot {
			d.exec(t, "TRUNCATE u")
			want = []string{fmt.Sprintf("public.t insert "+key, 3), want[1], "public.u truncate "}
		}
		in, err := stream.NewIngester(stream.Config{Brokers: brokers, ID: slot}, cdc.TablesWith(d.Address(), slot, "pub", options))
		require.NoError(t, err)
		run := apptest.Start(t, in.Run)
		require.Equal(t, want, next(len(want)))
		reader(t, brokers, "public.last")(1) // tables are copied in the order of their creation
		d.exec(t, "UPDATE t2 SET n = 2")
		require.Equal(t, []string{fmt.Sprintf("public.t update "+key, 2)}, next(1))
		kafkatest.Eventually(t, deadline, in.Ready)

		updated := []string{fmt.Sprintf("public.t update "+key, 2)}
		run.Stop()
		again := exec.Command(relay) // an instance that is not upgraded yet takes over
		again.Env = cmd.Env
		old = proc.StartInTest(t, again)
		d.exec(t, "UPDATE t2 SET n = 3")
		require.Equal(t, updated, next(1))
		require.NoError(t, again.Process.Signal(os.Interrupt))
		require.True(t, old.ExitsWithin(t.Context(), deadline))

		in, err = stream.NewIngester(stream.Config{Brokers: brokers, ID: slot}, cdc.TablesWith(d.Address(), slot, "pub", options))
		require.NoError(t, err)
		apptest.Start(t, in.Run)
		for _, statement := range []string{"UPDATE t2 SET n = 4", "DROP TABLE t1; UPDATE t2 SET n = 5"} {
			d.exec(t, statement)
			require.Equal(t, updated, next(1))
		}
		require.NoError(t, in.Ready())
	}
}

func TestTopicThatAnEarlierReleaseSuspendedOnSuspicionResumes(t *testing.T) {
	relay, err := measure.BuildRelease(t.Context(), "postgres/cmd/weir-relay", filepath.Join(t.TempDir(), "build"), "4587dafa")
	require.NoError(t, err)
	d := newDatabase(t, "", "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE u (id int PRIMARY KEY)",
		"CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); CREATE TABLE t2 PARTITION OF t DEFAULT",
		"INSERT INTO t VALUES (1), (2); INSERT INTO u VALUES (1); CREATE PUBLICATION pub FOR TABLE t, u")
	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, "public.t", "public.u")).ListenAddrs()
	next := reader(t, brokers, "public.t", "public.u")
	runOld := func(want ...string) {
		cmd := exec.Command(relay)
		cmd.Env = append(os.Environ(), "WEIR_BROKERS="+brokers[0], "DATABASE_URL="+d.Address(), "CDC_SLOT="+slotOf(d.Address()),
			"CDC_PUBLICATION=pub", "WEIR_HTTP=127.0.0.1:0")
		old := proc.StartInTest(t, cmd)
		require.Equal(t, want, next(len(want)))
		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.True(t, old.ExitsWithin(t.Context(), deadline))
	}
	runOld("public.t snapshot 1", "public.t snapshot 2", "public.u snapshot 1")
	d.exec(t, "DELETE FROM t1", "ALTER TABLE t DETACH PARTITION t1", "INSERT INTO t VALUES (3)", "DELETE FROM u")
	runOld("public.u delete 1")

	in, _ := d.capture(t, stream.Config{Brokers: brokers})
	require.Equal(t, []string{"public.t delete 1", "public.t insert 3"}, next(2))
	kafkatest.Eventually(t, deadline, in.Ready)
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
