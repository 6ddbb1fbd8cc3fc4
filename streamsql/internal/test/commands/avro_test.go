package commands

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/streamsql/internal/format"
)

// An avroShop has a registry with a password, which no command may print.
type avroShop struct {
	*shop
	registry *srfake.Registry
}

// The IDs of schemas. The registry learns the last one late.
const keySchema, rowSchema, lateSchema = 101, 102, 999

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"customer","type":"int"},{"name":"amount","type":%q}]}`

func newAvroShop(t *testing.T) avroShop {
	s := avroShop{newShop(t), srfake.New(srfake.WithAuth("Basic " + base64.StdEncoding.EncodeToString([]byte("weir:"+password))))}
	t.Cleanup(s.registry.Close)
	s.registry.SeedSchema(s.app+"-orders-key", 1, keySchema, sr.Schema{Schema: `"int"`})
	s.registry.SeedSchema(s.app+"-orders-value", 1, rowSchema, sr.Schema{Schema: fmt.Sprintf(orderSchema, "int")})
	kafkatest.CreateTopic(t, s.brokers, s.app+"-bad", 1, nil)
	return s
}

func (s avroShop) launch(args ...string) *streamruntest.Process {
	streamrun, err := streamruntest.Build()
	require.NoError(s.t, err)
	_, err = streamruntest.BuildSQL()
	require.NoError(s.t, err)
	variable := format.RegistryVariable + "=" + strings.Replace(s.registry.URL(), "//", "//weir:"+password+"@", 1)
	args = slices.Concat([]string{variable, streamrun}, args, []string{"--brokers", s.brokers[0]})
	p := streamruntest.Launch(s.t, exec.Command("env", args...))
	s.t.Cleanup(func() { require.NotContains(s.t, p.Out.String()+p.Err.String(), password) })
	return p
}

func (s avroShop) run(status int, args ...string) string {
	p := s.launch(args...)
	err := p.Wait(s.t)
	require.Equal(s.t, status, p.Cmd.ProcessState.ExitCode(), "%v: %v", args, err)
	return p.Out.String() + p.Err.String()
}

func (s avroShop) start(text string) *streamruntest.Process {
	return s.launch("run", s.file(text), "--state-dir", s.t.TempDir(), "--leave")
}

// put writes an order with the ID of its value's schema in a header.
func (s avroShop) put(schema uint32, id, customer, amount int64) {
	kafkatest.Produce(s.t, s.brokers, &kgo.Record{
		Topic: s.app + "-orders", Key: binary.AppendVarint([]byte{0, 0, 0, 0, keySchema}, id),
		Value:   binary.AppendVarint(binary.AppendVarint(nil, customer), amount),
		Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: binary.BigEndian.AppendUint32([]byte{0}, schema)}},
	})
}

func (s avroShop) awaitAvro(job *streamruntest.Process, want map[string]string) {
	client, err := sr.NewClient(sr.URLs(s.registry.URL()), sr.BasicAuth("weir", password))
	require.NoError(s.t, err)
	rows := registry.AsJSON(registry.Open(client), sr.TypeAvro)
	job.Eventually(s.t, func() error {
		got := map[string]string{}
		for _, r := range slices.Concat(kafkatest.ReadAll(s.t, s.brokers, s.app+"-best", kgo.ReadCommitted())...) {
			row, _ := rows.Decode(r.Value) // a row in another format stays empty
			got[string(r.Key)] = string(row)
			if r.Value == nil {
				delete(got, string(r.Key))
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("the topic has %v instead of %v", got, want)
		}
		return nil
	})
}

func TestAvroJobIsRedrivenAndEdited(t *testing.T) {
	const first = `SET application_name = 'APP';
CREATE TABLE orders (id int PRIMARY KEY GENERATED ALWAYS AS (kafka_key()::int), customer int, amount int)
  WITH (topic = 'APP-orders', format = 'avro', key_format = 'avro', dead_letters = 'APP-bad');
CREATE MATERIALIZED VIEW owed WITH (topic = 'APP-best', format = 'avro') AS
  SELECT customer, sum(amount) AS n FROM orders GROUP BY customer;`
	s := newAvroShop(t)
	s.put(lateSchema, 1, 1, 1000)
	s.put(lateSchema, 2, 2, 20)
	job := s.start(first)
	s.put(rowSchema, 3, 3, 3)
	s.awaitAvro(job, numberRows("customer", map[int]int{3: 3}))
	s.put(rowSchema, 1, 1, 10)
	require.Contains(t, s.run(0, "dlq", "show", s.app+"-bad", "0:0"), "schema 999: not found in the registry")
	require.NoError(t, job.Stop(t, syscall.SIGTERM)) // it would remember the unknown ID for a minute

	s.registry.SeedSchema(s.app+"-orders-value", 2, lateSchema, sr.Schema{Schema: fmt.Sprintf(orderSchema, "long")})
	s.run(0, "dlq", "redrive", s.app+"-bad", "--all")
	job = s.start(first)
	s.awaitAvro(job, numberRows("customer", map[int]int{1: 10, 2: 20, 3: 3}))

	second := strings.Replace(first, "AS n FROM orders", "AS total FROM orders WHERE amount > 5", 1) + "CALL backfill('orders', 1);"
	s.run(0, "deploy", s.file(second), t.TempDir())
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	job = s.start(second)
	s.awaitAvro(job, map[string]string{"1": `{"customer":1,"total":10}`, "2": `{"customer":2,"total":20}`})

	s.registry.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		isCheck := strings.HasPrefix(r.URL.Path, "/compatibility/")
		if isCheck {
			fmt.Fprint(w, `{"is_compatible":false}`)
		}
		return isCheck
	})
	third := s.file(strings.Replace(second, "sum(amount)", "sum(amount)::text", 1) + "CALL backfill('owed', 1);")
	refusal := s.run(1, "deploy", third, t.TempDir())
	require.Regexp(t, `(?s)shop.sql:4.*-best-value: the schema is incompatible.*total.*cast the column`, refusal)
	s.put(rowSchema, 2, 1, 30)
	s.awaitAvro(job, map[string]string{"1": `{"customer":1,"total":40}`})
}
