package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// flinkDialect lists regular expressions and their replacements, which turn the queries and columns into Flink SQL.
var flinkDialect = [][2]string{
	{`INTERVAL '(\d+) seconds'`, `INTERVAL '$1' SECOND`},
	{`(tumble|hop)\((\w+), date_time, (.*)\)`, `TABLE($1(TABLE $2, DESCRIPTOR(date_time), $3))`},
	{`session\(bid, date_time, (.*)\)`, `TABLE(SESSION(TABLE bid PARTITION BY bidder, DESCRIPTOR(date_time), $1))`},
	{`EMIT ON WINDOW CLOSE`, ``},
	{`FOR SYSTEM_TIME AS OF proctime\(\)`, ``}, // Flink has no lookup join with a topic
	{`to_char\((\w+), 'YYYY-MM-DD'\)`, `DATE_FORMAT($1, 'yyyy-MM-dd')`},
	{`to_char\((\w+), 'HH24:MI'\)`, `DATE_FORMAT($1, 'HH:mm')`},
	{`date_trunc\('second', (.*)\)`, `FLOOR(CAST($1 AS TIMESTAMP(3)) TO SECOND)`},
	{`\(regexp_match\((.*)\)\)\[(\d)\]`, `REGEXP_EXTRACT($1, $2)`},
	{`split_part\((.*?)\)`, `SPLIT_INDEX($1 - 1)`},
	{`\btext\b`, `STRING`},
	// Flink's JSON format does not read milliseconds as a timestamp. The record's timestamp is the same, and costs less.
	{eventTime, `date_time TIMESTAMP_LTZ(3) METADATA FROM 'timestamp'`},
	{`expires timestamptz`, `expires BIGINT`},
	{`<= a\.expires`, `<= TO_TIMESTAMP_LTZ(a.expires, 3)`},
}

func toFlink(text string) string {
	for _, rule := range flinkDialect {
		text = regexp.MustCompile(rule[0]).ReplaceAllString(text, rule[1])
	}
	return text
}

func (b *bench) flinkScript(q query, id string) (script string) {
	create := func(name, columns, topic, options string) {
		options += " value.format=json value.json.timestamp-format.standard=ISO-8601 properties.bootstrap.servers=" + b.addr
		quoted := strings.NewReplacer("=", "' = '", " ", "', '").Replace(options)
		script += fmt.Sprintf("CREATE TABLE %s (%s) WITH ('topic' = '%s-%s', '%s');\n", name, columns, id, topic, quoted)
	}
	for _, t := range q.tables() {
		options, columns := "connector=kafka scan.startup.mode=earliest-offset", strings.Replace(t.columns, primaryKey, "", 1)
		options += " properties.isolation.level=read_committed properties.max.poll.records=4000 properties.check.crcs=false"
		if t.name != "auction_versions" {
			create(t.name, toFlink(columns), t.topic, options+" properties.group.id="+id)
			continue
		}
		// The upsert connector cannot read a number as a key, so this is Flink's other form of a versioned table.
		create("auction", toFlink(columns), t.topic, options+" properties.group.id="+id)
		script += "CREATE VIEW auction_versions AS SELECT id, seller, category, initial_bid, reserve, date_time, expires, item, description " +
			"FROM (SELECT *, row_number() OVER (PARTITION BY id ORDER BY date_time DESC) AS n FROM auction) WHERE n = 1;\n"
	}
	script += toFlink(q.text()) + ";\n"
	options, columns := "connector=kafka", "$COLUMNS"
	if q.upsertKey != "" {
		columns += ", PRIMARY KEY (" + q.upsertKey + ") NOT ENFORCED"
		options = "connector=upsert-kafka key.format=json sink.buffer-flush.max-rows=50000 sink.buffer-flush.interval=" + b.flinkInterval()
	}
	create("sink", columns, "out", options+" sink.delivery-guarantee=exactly-once sink.transactional-id-prefix="+id+
		" properties.transaction.timeout.ms=600000 properties.batch.size=262144 properties.linger.ms=100")
	return script
}

func (b *bench) flinkInterval() string { return fmt.Sprint(b.commitInterval.Milliseconds(), "ms") }

// flinkJVM runs all jobs of one Flink configuration, so that the engine's code stays compiled.
type flinkJVM struct {
	*proc.Child
	commands io.Writer
}

func (f flinkJVM) alive() bool { return f.Child != nil && f.Alive() }

func (b *bench) launchFlink(ctx context.Context, system string) error {
	source, err := fs.Sub(files, "flink")
	if err != nil {
		return err
	}
	program, err := java.Build(ctx, source)
	if err != nil {
		return err
	}
	settings := []string{
		"parallelism.default=1", "restart-strategy.type=none", "pipeline.object-reuse=true", "table.local-time-zone=UTC",
		"state.backend.type=rocksdb", "taskmanager.memory.managed.size=512m", "execution.checkpointing.incremental=true",
		"execution.checkpointing.interval=" + b.flinkInterval(), "execution.checkpointing.dir=file://" + filepath.Join(b.dir, "checkpoints"),
		"table.exec.mini-batch.enabled=true", "table.exec.mini-batch.size=50000", "table.exec.mini-batch.allow-latency=" + b.flinkInterval(),
		"table.exec.sink.upsert-materialize=NONE", "rest.bind-port=0",
	}
	for _, name := range []string{
		"rest.address", "rest.bind-address", "jobmanager.rpc.address", "jobmanager.bind-host", "taskmanager.host", "taskmanager.bind-host",
	} {
		settings = append(settings, name+"=127.0.0.1")
	}
	jvm, heap := b.flink[system], "2g"
	if system == flinkHeap {
		heap = fmt.Sprint(largeJob.memoryMiB, "m")
		settings = append(settings, "state.backend.type=hashmap", "execution.checkpointing.interval="+largeJob.commitInterval.String())
	}
	cmd := program.Command([]string{
		"-Xms" + heap, "-Xmx" + heap, "-XX:+UseSerialGC", measure.FixedCompilerThreads, "-Djava.io.tmpdir=" + b.dir,
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "--add-opens=java.base/java.util=ALL-UNNAMED",
	}, "weir.FlinkSql", append(settings, strings.Fields(b.flinkSettings)...)...)
	cmd.Env = measure.JobEnv()
	if jvm.commands, err = cmd.StdinPipe(); err != nil {
		return err
	}
	jvm.Child, err = proc.Start(cmd)
	return err
}

func (b *bench) startFlink(ctx context.Context, system string, q query, id string) (*job, error) {
	jvm := b.flink[system]
	if !jvm.alive() {
		if err := b.launchFlink(ctx, system); err != nil {
			return nil, err
		}
	}
	path := filepath.Join(b.dir, id+".sql")
	if err := os.WriteFile(path, []byte(b.flinkScript(q, id)), 0o600); err != nil {
		return nil, err
	}
	_, err := fmt.Fprintln(jvm.commands, path)
	interval := b.commitInterval
	if system == flinkHeap {
		interval = largeJob.commitInterval
	}
	return &job{jvm.Child, interval, func() error {
		if _, err := fmt.Fprintln(jvm.commands); err != nil {
			return err
		}
		return wait.For(jvm.Running, time.Minute, wait.Condition("Flink to cancel the job", func() bool {
			_, err := os.Stat(path)
			return os.IsNotExist(err)
		}))
	}}, err
}
