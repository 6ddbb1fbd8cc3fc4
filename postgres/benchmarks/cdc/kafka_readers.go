package main

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/stream"
)

// weirEnv makes this program the Weir reader. It holds the connection string.
const weirEnv = "CDC_BENCHMARK_DATABASE"

func (r *run) topic() string { return r.name + ".public.orders" }

func startWeir(ctx context.Context, r *run) (output, error) {
	out, err := r.consume(ctx, func(record *kgo.Record) (id int64, row *order, err error) {
		if id, err = strconv.ParseInt(string(record.Key), 10, 64); err == nil && record.Value != nil {
			err = json.Unmarshal(record.Value, &row)
		}
		return id, row, err
	})
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self, r.name, strings.Join(r.brokers, ","))
	cmd.Env = append(os.Environ(), weirEnv+"="+r.dsn(r.name), "GOGC=100")
	return out, r.launch(cmd)
}

// runWeir captures the table with default settings, until standard input ends.
func runWeir() {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	name, log := os.Args[1], slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	source := cdc.Tables(os.Getenv(weirEnv), name, "pub", func(table string) string { return name + "." + table })
	err := stream.Ingest(context.Background(), stream.Config{Brokers: strings.Split(os.Args[2], ","), ID: name, Logger: log}, source)
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

//go:embed debezium
var debeziumSource embed.FS

// Debezium gets the settings that make it cheapest: no schemas in records, large batches, one record per delete, and no Kafka
// transactions, so it delivers at least once. Like Weir, it compresses with LZ4.
const (
	workerProperties = `bootstrap.servers=%s
offset.storage.file.filename=%s
listeners=http://127.0.0.1:0
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
value.converter.schemas.enable=false
producer.compression.type=lz4
producer.linger.ms=20
producer.batch.size=524288
`
	connectorProperties = `name=%[1]s
connector.class=io.debezium.connector.postgresql.PostgresConnector
database.hostname=127.0.0.1
database.port=%[3]d
database.user=postgres
database.dbname=%[2]s
database.sslmode=disable
topic.prefix=%[1]s
slot.name=%[1]s
plugin.name=pgoutput
publication.name=pub
publication.autocreate.mode=disabled
`
	benchmarkProperties = `snapshot.mode=no_data
decimal.handling.mode=string
tombstones.on.delete=false
extended.headers.enabled=false
max.batch.size=8192
max.queue.size=32768
poll.interval.ms=20
`
	// unwrapProperties replace Debezium's envelope with the row, which gives the same records as Weir's.
	unwrapProperties = `transforms=unwrap
transforms.unwrap.type=io.debezium.transforms.ExtractNewRecordState
transforms.unwrap.delete.tombstone.handling.mode=tombstone
`
)

func startDebezium(ctx context.Context, r *run, unwrap bool) (output, error) {
	out, err := r.consume(ctx, debeziumDecoder(unwrap))
	if err != nil {
		return nil, err
	}
	connector := fmt.Sprintf(connectorProperties, r.name, r.name, r.port) + benchmarkProperties
	if unwrap {
		connector += unwrapProperties
	}
	return out, r.launchConnect(ctx, connector)
}

func debeziumDecoder(unwrapped bool) func(*kgo.Record) (int64, *order, error) {
	return func(record *kgo.Record) (int64, *order, error) {
		var key struct{ ID int64 }
		var envelope struct{ After *order }
		err := json.Unmarshal(record.Key, &key)
		if err == nil && !unwrapped {
			err = json.Unmarshal(record.Value, &envelope)
		} else if err == nil && record.Value != nil {
			err = json.Unmarshal(record.Value, &envelope.After)
		}
		return key.ID, envelope.After, err
	}
}

// launchConnect starts a Kafka Connect worker with the properties of its connectors.
func (r *run) launchConnect(ctx context.Context, connectors ...string) error {
	source, _ := fs.Sub(debeziumSource, "debezium")
	program, err := java.Build(ctx, source)
	if err != nil {
		return err
	}
	worker := fmt.Sprintf(workerProperties, strings.Join(r.brokers, ","), filepath.Join(r.dir, "offsets"))
	var files []string
	for i, properties := range append([]string{worker}, connectors...) {
		files = append(files, filepath.Join(r.dir, fmt.Sprint(i, ".properties")))
		if err := os.WriteFile(files[i], []byte(properties), 0o600); err != nil {
			return err
		}
	}
	flags := []string{"-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"}
	return r.launch(program.Command(flags, "Connect", files...))
}

// topicOutput is the output of a reader that writes to Kafka. It decodes records only after the measurement.
type topicOutput struct {
	client  *kgo.Client
	decode  func(*kgo.Record) (id int64, row *order, err error) // row is nil for a deletion
	records []*kgo.Record
}

// consume creates the run's topic and starts reading it.
func (r *run) consume(ctx context.Context, decode func(*kgo.Record) (int64, *order, error)) (*topicOutput, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.brokers...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	r.cleanup = append(r.cleanup, client.Close)
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 4, 1, nil, r.topic()); err != nil {
		return nil, err
	}
	client.AddConsumeTopics(r.topic())
	return &topicOutput{client: client, decode: decode}, nil
}

func (o *topicOutput) await(ctx context.Context, n int) error {
	for len(o.records) < n {
		fetches := o.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		o.records = append(o.records, fetches.Records()...)
	}
	return nil
}

func (o *topicOutput) replay() (map[int64]order, int, error) {
	table := map[int64]order{}
	for _, record := range o.records {
		id, row, err := o.decode(record)
		if err != nil {
			return nil, 0, fmt.Errorf("record %s: %w", record.Key, err)
		}
		if delete(table, id); row != nil {
			table[id] = *row
		}
	}
	return table, len(o.records), nil
}
