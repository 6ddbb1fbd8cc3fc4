package commands

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestFilesNeedNoRegistryWhateverTheFormat(t *testing.T) {
	source := write(t, "formats.sql", `SET application_name = 'formats';
CREATE TABLE items (id int PRIMARY KEY, price numeric(9,2)) WITH (topic = 'items', format = 'protobuf', envelope = 'debezium');
CREATE TABLE sales (id int) WITH (topic = 'sales', format = 'text', key_format = 'avro');
CREATE MATERIALIZED VIEW totals WITH (topic = 'totals', format = 'avro') AS
  SELECT id, sum(price) FROM sales JOIN items USING (id) GROUP BY id;`)
	t.Setenv("WEIR_SCHEMA_REGISTRY", "")
	dir := t.TempDir()
	require.Contains(t, run(t, 0, "describe", source), "sql-debezium-protobuf")
	run(t, 0, "dev", source, "--once", "--save", "totals="+dir+"/totals.csv?latest",
		"--load", "items="+write(t, "items.csv", "id,price\n1,9\n1,1.25\n"), "--load", "sales="+write(t, "sales.csv", "id\n1\n1\n"))
	requireLines(t, dir+"/totals.csv", "id,sum", "1,2.50")
	require.Contains(t, run(t, 1, "dev", source, "--once"), "set WEIR_SCHEMA_REGISTRY")
}

func TestEnvelopeIsBackfilledFromACompactedTopic(t *testing.T) {
	t.Parallel()
	for _, modes := range [][2]string{{"eventual", "serial"}, {"serial", "eventual"}} {
		t.Run(modes[0]+" to "+modes[1], func(t *testing.T) { backfillEnvelope(t, modes[0], modes[1]) })
	}
}

// backfillEnvelope edits the table while it changes from one consistency to another, and then edits only the view.
func backfillEnvelope(t *testing.T, from, to string) {
	const sql = `SET application_name = 'APP';
CREATE TABLE orders (id int PRIMARY KEY, customer int, %s int) WITH (topic = 'APP-visits', envelope = 'debezium');
CREATE MATERIALIZED VIEW owed WITH (topic = 'APP-best') AS SELECT customer, sum(%[1]s) AS n FROM orders GROUP BY customer;
`
	s := newShop(t)
	topic, client := s.app+"-visits", kafkatest.NewClient(t, s.brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	put := func(id, amount int) {
		event := fmt.Appendf(nil, `{"op":"u","after":{"id":%d,"customer":1,"net":%d,"gross":%d}}`, id, amount, 2*amount)
		key := fmt.Appendf(nil, `{"id":%d}`, id)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: key, Value: event}).FirstErr())
	}
	put(1, 5)
	put(1, 10)
	put(2, 20)
	// A compacted topic refuses to delete records, and its cleaner runs too rarely.
	admin := kadm.NewClient(client)
	deleted, err := admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: topic, At: 1}}.Offsets())
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	altered, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, topic)
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)

	job := s.start(s.file("SET consistency = '" + from + "';" + fmt.Sprintf(sql, "net")))
	s.await(job, "best", numberRows("customer", map[int]int{1: 30}))
	job = s.deployWithRemedy(job, "SET consistency = '"+to+"';"+fmt.Sprintf(sql, "gross"))
	put(2, 40)
	s.await(job, "best", numberRows("customer", map[int]int{1: 100}))
	edited := strings.Replace(fmt.Sprintf(sql, "gross"), "sum(", "min(", 1)
	job = s.deployWithRemedy(job, "SET consistency = '"+to+"';"+edited)
	put(1, 50)
	s.await(job, "best", numberRows("customer", map[int]int{1: 80}))
}
