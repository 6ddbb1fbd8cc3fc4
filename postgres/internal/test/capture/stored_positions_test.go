package capture

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

// The files in testdata are positions that the relays of earlier releases have written. Never change or delete one. To add a release,
// build its weir-relay as DIRECTORY/relay-COMMIT, add the commit to a test, and run that test with -relays DIRECTORY.
var relays = flag.String("relays", "", "a `directory` with the relays that write missing fixtures")

// A replay is a database with the history of one from which a stored position comes. A position holds OIDs and transaction IDs, so a replay
// has its own server, on which those are the same in every run. Only the system identifier and the LSNs differ.
type replay struct {
	database
	t       *testing.T
	brokers []string
	file    string
	program string // the relay that writes file; empty if that exists
	slotLSN string
}

const (
	replaySlot    = "shop"
	positionTopic = replaySlot + "-ingest"
)

func newReplay(t *testing.T, commit, name string, topics ...string) *replay {
	server := pgtest.Start(t, append([]string{"autovacuum=off"}, pgtest.Logical...)...)
	pool, err := pgxpool.New(t.Context(), server.URL("postgres"))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	r := &replay{database: database{server: server, pool: pool}, t: t, file: "testdata/" + commit + "-" + name + ".json"}
	r.brokers = kafkatest.Fake(t, kfake.SeedTopics(1, topics...)).ListenAddrs()
	if _, err := os.Stat(r.file); os.IsNotExist(err) && *relays != "" {
		r.program = *relays + "/relay-" + commit
	}
	return r
}

// run executes statements. Each begins at a round OID and transaction ID, however many of those the server or a relay has used.
func (r *replay) run(statements ...string) {
	const roundIDs = `DO $$ BEGIN
		WHILE lo_create(0)::bigint % 100 <> 99 LOOP END LOOP;
		WHILE pg_current_xact_id()::text::bigint % 1000 <> 999 LOOP COMMIT; END LOOP;
	END $$`
	for _, statement := range statements {
		r.exec(r.t, roundIDs, statement)
	}
}

// releaseRuns stands for a run of the earlier release that lasts until await returns. Only the slot remains of it.
func (r *replay) releaseRuns(await func(), env ...string) {
	if r.program != "" {
		relay := startRelay(r.t, r.program, r.brokers, r.database, append(env, "CDC_SLOT="+replaySlot, "CDC_PUBLICATION=pub")...)
		await()
		_ = relay.Stop() // it may have failed on purpose
	} else if r.slotLSN == "" {
		r.slotLSN = r.text("SELECT lsn::text FROM pg_create_logical_replication_slot('" + replaySlot + "', 'pgoutput')")
	}
}

func (r *replay) text(query string) (text string) {
	require.NoError(r.t, r.pool.QueryRow(r.t.Context(), query).Scan(&text))
	return text
}

// storePosition puts the position into Kafka. Its suspended topics are at the release's first run, and all else is at the present.
func (r *replay) storePosition() {
	if r.program != "" {
		records := kafkatest.ReadAll(r.t, r.brokers, positionTopic, kgo.ReadCommitted())[0]
		last := records[len(records)-1]
		require.Equal(r.t, "position", string(last.Key))
		require.NoError(r.t, os.WriteFile(r.file, last.Value, 0o644))
		r.t.Fatalf("wrote %s; run the test again", r.file)
	}
	position, err := os.ReadFile(r.file)
	require.NoError(r.t, err)
	replace := func(pattern, value string) {
		position = regexp.MustCompile(pattern).ReplaceAll(position, []byte("${1}"+value))
	}
	replace(`("system":")\d+`, r.text("SELECT system_identifier::text FROM pg_control_system()"))
	replace(`(")0/[0-9A-F]+`, r.text("SELECT pg_current_wal_lsn()::text"))
	replace(`("behind":\{"[^"]+":\{"lsn":")[^"]+`, r.slotLSN)
	kafkatest.CreateTopic(r.t, r.brokers, positionTopic, 1, map[string]string{"cleanup.policy": "compact"})
	kafkatest.Produce(r.t, r.brokers, &kgo.Record{Topic: positionTopic, Key: []byte("position"), Value: position})
}

func (r *replay) resume(options cdc.Options) *stream.Ingester {
	return r.resumeWith(cdc.TablesWith(r.Address(), replaySlot, "pub", options))
}

func (r *replay) resumeWith(source stream.Source) *stream.Ingester {
	in, err := stream.NewIngester(stream.Config{Brokers: r.brokers, ID: replaySlot}, source)
	require.NoError(r.t, err)
	apptest.Start(r.t, in.Run)
	return in
}

// The release has stopped in the middle of a copy, because a topic was missing. No table may be copied again.
func TestPositionOfFormat1ResumesItsCopy(t *testing.T) {
	const rows, copied = 7000, 4997
	topics := []string{"public.direct", "public.parted", "s.t", "public.large"}
	r := newReplay(t, "5542c78c", "copy", topics...)
	r.run("CREATE TYPE mood AS ENUM ('ok')", "CREATE TABLE direct (id mood PRIMARY KEY)", "INSERT INTO direct VALUES ('ok')",
		"CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id)", "CREATE TABLE part PARTITION OF parted DEFAULT",
		"CREATE SCHEMA s", "CREATE TABLE s.t (id int PRIMARY KEY)", "CREATE TABLE large (id int PRIMARY KEY)",
		"CREATE TABLE last (id int PRIMARY KEY)", "INSERT INTO parted VALUES (1); INSERT INTO s.t VALUES (1); INSERT INTO last VALUES (1)",
		fmt.Sprintf("INSERT INTO large SELECT generate_series(1, %d)", rows),
		"CREATE PUBLICATION pub FOR TABLE direct, parted, large, last, TABLES IN SCHEMA s")
	next := reader(t, r.brokers, topics...)
	r.releaseRuns(func() { next(3 + copied) })
	r.storePosition()

	r.run("DELETE FROM direct; DELETE FROM parted; INSERT INTO s.t VALUES (2); DELETE FROM large WHERE id IN (1, 7000)")
	kafkatest.CreateTopic(t, r.brokers, "public.last", 1, nil)
	r.resume(cdc.Options{})
	require.Equal(t, []string{"public.last snapshot 1"}, reader(t, r.brokers, "public.last")(1))
	want := []string{"public.direct delete ok", "public.parted delete 1", "s.t insert 2", "public.large delete 1"}
	for id := copied + 1; id < rows; id++ {
		want = append(want, fmt.Sprint("public.large snapshot ", id))
	}
	require.Equal(t, slices.Sorted(slices.Values(want)), next(len(want)))
	r.run("INSERT INTO s.t VALUES (3)")
	require.Equal(t, []string{"s.t insert 3"}, next(1))
}

// The upgrade neither copies nor suspends a table. Partitions with their own keys keep their topic, and a TRUNCATE stays an event if it
// was one.
func TestPositionsOfFormats2And3Resume(t *testing.T) {
	for _, commit := range []string{"c6150998", "4587dafa", "610407de"} {
		t.Run(commit+" by partition", func(t *testing.T) { resumePartitions(t, commit, false) })
		t.Run(commit+" by root", func(t *testing.T) { resumePartitions(t, commit, true) })
	}
}

// The position has no list of columns, so the topic keeps those that it had, and gets no new ones.
func TestSQLJobResumesAPositionOfFormat3(t *testing.T) {
	r, next := storedPartitions(t, "610407de", false)
	r.run("ALTER TABLE t ADD token int; UPDATE t1 SET n = 1, token = 1")
	source := cdc.TablesWith(r.Address(), replaySlot, "pub", cdc.Options{DistinctKeys: []string{"public.t"}})
	source.(tablehooks.HostedSource).Host(tablehooks.Host{
		Topics: []string{"public.t", "public.u"}, Declared: map[string]func(string) bool{"public.t": func(c string) bool { return c == "id" }},
	})
	in := r.resumeWith(source)
	require.Equal(t, []string{"public.t update 1"}, next(1))
	kafkatest.Eventually(t, deadline, in.Ready)
	records := kafkatest.ReadAll(t, r.brokers, "public.t", kgo.ReadCommitted())[0]
	require.Len(t, records, 1, "the table was copied again")
	require.Equal(t, `{"id":1,"day":1,"n":1}`, string(records[0].Value))
}

// storedPartitions returns a replay up to the stored position, and a reader of its topics.
func storedPartitions(t *testing.T, commit string, viaRoot bool) (*replay, func(int) []string) {
	name, rootKey, ownKey, prefix := "partitions", "", "(PRIMARY KEY (id))", ""
	if viaRoot {
		name, rootKey, ownKey, prefix = "root", ", PRIMARY KEY (id, day)", "", "shop"
	}
	r := newReplay(t, commit, name, "public.t", "public.u", "public.last")
	r.run("CREATE TABLE t (id int, day int, junk int, secret int, n int"+rootKey+") PARTITION BY LIST (day)",
		"CREATE TABLE t1 PARTITION OF t "+ownKey+" FOR VALUES IN (1)", "CREATE TABLE t2 PARTITION OF t "+ownKey+" FOR VALUES IN (2)",
		"ALTER TABLE t DROP junk", "CREATE TABLE u (id int, day int, PRIMARY KEY (id, day))",
		"INSERT INTO t VALUES (1, 1), (2, 2); INSERT INTO u VALUES (1, 1)",
		fmt.Sprintf("CREATE PUBLICATION pub FOR ALL TABLES WITH (publish_via_partition_root = %t)", viaRoot))
	next := reader(t, r.brokers, "public.t", "public.u")
	env := []string{"CDC_EXCLUDE_COLUMNS=public.t.secret", "CDC_TOPICS={schema}.{table}", "CDC_DEBEZIUM_PREFIX=" + prefix}
	if commit == "4587dafa" { // it would not copy the partitions otherwise
		env = append(env, "CDC_DISTINCT_KEYS=public.t")
	}
	r.releaseRuns(func() { next(3) }, env...)
	r.storePosition()
	return r, next
}

func resumePartitions(t *testing.T, commit string, viaRoot bool) {
	options := cdc.Options{ExcludeColumns: []string{"public.t.secret"}}
	ownKey, key := "(PRIMARY KEY (id))", "%d"
	if viaRoot {
		ownKey, key = "", `{"id":%d,"day":%[1]d}`
		options.Debezium, options.Topic = &cdc.Debezium{Prefix: "shop"}, func(table string) string { return table }
	}
	r, next := storedPartitions(t, commit, viaRoot)
	r.run("CREATE TABLE t3 PARTITION OF t "+ownKey+" DEFAULT", "INSERT INTO t VALUES (3, 3); UPDATE t1 SET n = 1",
		"CREATE TABLE last (id int PRIMARY KEY); INSERT INTO last VALUES (1)")
	want := []string{fmt.Sprintf("public.t snapshot "+key, 3), fmt.Sprintf("public.t update "+key, 1)}
	if viaRoot {
		r.run("TRUNCATE u")
		want[0] = fmt.Sprintf("public.t insert "+key, 3)
	}
	if viaRoot && commit == "c6150998" {
		want = append(want, "public.u truncate ")
	}
	in := r.resume(options)
	require.Equal(t, want, next(len(want)))
	reader(t, r.brokers, "public.last")(1) // tables are copied in the order of their creation
	for _, statement := range []string{"UPDATE t2 SET n = 2", "DROP TABLE t1; UPDATE t2 SET n = 3"} {
		r.run(statement)
		require.Equal(t, []string{fmt.Sprintf("public.t update "+key, 2)}, next(1))
	}
	kafkatest.Eventually(t, deadline, in.Ready)
	for _, record := range kafkatest.ReadAll(t, r.brokers, "public.t", kgo.ReadCommitted())[0] {
		require.NotContains(t, string(record.Value), "secret")
	}
}

func TestTopicThatAnEarlierReleaseSuspendedOnSuspicionResumes(t *testing.T) {
	r := newReplay(t, "4587dafa", "suspended", "public.t", "public.u")
	r.run("CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id)", "CREATE TABLE u (id int PRIMARY KEY)",
		"CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1)", "CREATE TABLE t2 PARTITION OF t DEFAULT",
		"INSERT INTO t VALUES (1), (2); INSERT INTO u VALUES (1)", "CREATE PUBLICATION pub FOR TABLE t, u")
	next := reader(t, r.brokers, "public.t", "public.u")
	r.releaseRuns(func() { next(3) })
	r.run("DELETE FROM t1", "ALTER TABLE t DETACH PARTITION t1", "INSERT INTO t VALUES (3)", "DELETE FROM u")
	r.releaseRuns(func() { require.Equal(t, []string{"public.u delete 1"}, next(1)) })
	r.storePosition()

	in := r.resume(cdc.Options{})
	require.Equal(t, []string{"public.t delete 1", "public.t insert 3"}, next(2))
	kafkatest.Eventually(t, deadline, in.Ready)
	r.run("INSERT INTO u VALUES (2)")
	require.Equal(t, []string{"public.u insert 2"}, next(1))
}
