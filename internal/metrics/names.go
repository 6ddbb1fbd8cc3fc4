package metrics

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Metric describes a metric. Name omits the prefix weir_, and Labels omits app and instance_id, which all metrics have.
type Metric struct {
	Name   string
	Type   string // counter, gauge or histogram
	Labels []string
	Help   string
}

// All lists the metrics of an application. docs/reference/metrics.md is generated from it.
var All = []Metric{
	{"records_in_total", "counter", []string{"topic"}, "Records processed and committed. A partial aggregate counts as one."},
	{"records_out_total", "counter", []string{"topic"},
		"Records committed to output, changelog, repartition and dead-letter topics, including watermark records."},
	{"records_dropped_total", "counter", []string{"operator", "reason"},
		"Records dropped, by operator and reason. A late record counts once for each window that it missed."},
	{"records_out_of_order_total", "counter", []string{"task"},
		"Records and deadlines that a replay may process in another order, in tasks where order matters."},
	{"lookup_misses_total", "counter", []string{"operator"}, "Records for which a table lookup found no row."},
	{"order_wait_seconds", "gauge", nil, "The setting OrderWait."},
	{"repartition_format", "gauge", []string{"worker"}, "The format in which a worker writes repartition topics. It is always 2."},
	{"spilled_bytes_total", "counter", nil, "Bytes written to scratch files, for records that wait for a slower upstream task."},
	{"spill_file_bytes", "gauge", []string{"worker"}, "Size of the records that wait in a worker's scratch file."},
	{"dead_letters_total", "counter", []string{"topic"}, "Records committed to a dead-letter topic."},
	{"dead_letters_open", "gauge", []string{"topic"},
		"Dead letters not yet redriven, purged or superseded. One instance counts them for the application every 15 seconds."},
	{"dead_letter_oldest_seconds", "gauge", []string{"topic"}, "Age of the oldest open dead letter; 0 if there is none."},
	{"lag_records", "gauge", []string{"topic", "partition"},
		"Consumer lag: offsets between the processing position and the partition's end offset as of the last fetch. While the group has " +
			"no members, every waiting instance reports the lag of the committed offsets, so take the maximum per partition before a sum."},
	{"task_watermark_seconds", "gauge", []string{"task"}, "The task's watermark: event time, in seconds since the epoch."},
	{"input_watermark_seconds", "gauge", []string{"task", "topic"},
		"Watermark of a task's input partition. The task's watermark is the minimum over inputs that are not idle. An input " +
			"without records has no watermark and stalls the task's watermark unless it is idle."},
	{"input_idle", "gauge", []string{"task", "topic"},
		"1 while an input partition is idle and therefore excluded from the task's watermark, otherwise 0."},
	{"input_watermark_delay_seconds", "gauge", []string{"task", "topic"}, "Wall-clock time minus the input's watermark."},
	{"process_seconds", "histogram", nil, "Processing time per record through a task's operators, averaged over a batch."},
	{"end_to_end_seconds", "histogram", []string{"topic"},
		"End-to-end latency: time from the Kafka timestamp of an input's newest record to the commit of its results."},
	{"pending_calls", "gauge", []string{"operator", "task", "state"},
		"Records that a MapDurable operator holds, by state: running, retrying (in a backoff) or queued. At 10,000 in total, the " +
			"task pauses its input."},
	{"pending_call_oldest_seconds", "gauge", []string{"operator", "task"},
		"Time since the oldest pending record reached a MapDurable operator; 0 if there is none."},
	{"processor_keys", "gauge", []string{"operator", "variable", "task"},
		"Keys for which a processor's state variable holds a value; see Operator.Gauge."},
	{"commits_total", "counter", nil, "Successful commits."},
	{"commit_seconds", "histogram", nil, "Commit latency, from the start of the flush to the end of the transaction."},
	{"aborts_total", "counter", nil, "Commit intervals aborted because the commit failed or its outcome was unknown."},
	{"client_rebuilds_total", "counter", nil, "Number of times a worker had to recreate its Kafka client."},
	{"tasks", "gauge", []string{"worker", "state"}, "Number of tasks by state: assigned, or running (restored and processing)."},
	{"worker_stalled_seconds", "gauge", nil,
		"Longest time for which a worker has made no progress although the brokers respond, for example in a user function."},
	{"run_failures_total", "counter", nil,
		"Calls of Run that returned an error. Unlike the other metrics, it stays registered after Run, and has no instance_id."},
	{"cache_bytes", "gauge", []string{"worker", "store"}, "Memory used by the cache of a state store."},
	{"unwritten_rows", "gauge", []string{"worker", "store"}, "Committed rows not yet written to Pebble; replayed after a crash."},
	{"lost_tails_total", "counter", []string{"topic"},
		"Log truncations of processed records after which the job has continued. A truncated changelog of a store stops it instead."},
	{"refused_topics", "gauge", nil,
		"Topics that match a source pattern but are skipped as incompatible with the other inputs. The application log gives the reason."},
	{"restored_records", "gauge", []string{"store"}, "Changelog records restored since the instance started."},
	{"restores", "gauge", nil, "State store partitions that needed changelog replay since the instance started."},
	{"restore_remaining_records", "gauge", nil, "Changelog records still to be restored."},
	{"state_copies_ready", "gauge", nil, "Standby and warm-up replicas on this instance that have caught up with their changelogs."},
	{"state_copies_not_ready", "gauge", nil, "Standby and warm-up replicas that are assigned to this instance and have yet to catch up."},
	{"state_disk_bytes", "gauge", nil, "Size of the state on disk."},
	{"state_disk_free_bytes", "gauge", nil, "Free space of the state directory's file system. Absent if that does not report it."},
	{"global_table_rows", "gauge", []string{"table"}, "Rows in this instance's replica of a global table."},
	{"global_table_lag_records", "gauge", []string{"table"},
		"Offsets by which a global table lags behind its topic, as of the last fetch."},
	{"database_lag_records", "gauge", []string{"operator", "partition"},
		"Offsets by which a database sink (Stream.Into) lags behind its log topic, as of the last check."},
	{"database_written_seconds", "gauge", []string{"operator", "partition"},
		"Time of the last write to a database sink (Stream.Into), in seconds since the epoch."},
	{"queries_total", "counter", []string{"result"},
		"Interactive queries from clients, by result: answered, moving (the task was migrating to another instance), refused " +
			"(unknown store or unsupported query), busy (too many concurrent queries) or failed."},
	{"query_seconds", "histogram", nil, "Latency of interactive queries, including unsuccessful ones."},
}

// find returns the metric of that name, which must be in All, Relay or Ingest.
func find(name string) Metric {
	for _, m := range slices.Concat(All, Relay, Ingest) {
		if m.Name == name {
			return m
		}
	}
	panic("metrics: " + name + " is not in All")
}

// Document writes the metrics reference, docs/reference/metrics.md.
func Document(w io.Writer) error {
	var b strings.Builder
	b.WriteString(`# Metrics

Weir registers these Prometheus metrics with ` + "`Config.Metrics`" + `. A job started with ` + "`-http`" + ` serves them at /metrics.
They have the labels ` + "`app` and `instance_id`" + `.

See also the [alerting rules](../alerts.yaml), the [Grafana dashboard](../dashboard.json) and the
[benchmark of a scrape](../../benchmarks/README.md#microbenchmarks). The tests check the rules and the dashboard with Prometheus's own code
and make each alert fire. This page is generated from internal/metrics/names.go.

`)
	writeTable(&b, All)
	b.WriteString(`
## Outbox relay

The [relay](../integrations/outbox.md#monitoring) has these metrics instead. Its ID is the value of ` + "`app`" + `.

`)
	writeTable(&b, Relay)
	b.WriteString("\n## Ingest\n\n")
	b.WriteString("[Ingest](../integrations/ingest.md#monitoring), which runs CDC and the bridges, has these metrics instead.\n\n")
	writeTable(&b, Ingest)
	_, err := io.WriteString(w, b.String())
	return err
}

func writeTable(b *strings.Builder, list []Metric) {
	b.WriteString("| Metric | Type | Labels | Description |\n|---|---|---|---|\n")
	for _, m := range list {
		labels := ""
		if len(m.Labels) > 0 {
			labels = "`" + strings.Join(m.Labels, "`, `") + "`"
		}
		fmt.Fprintf(b, "| `weir_%s` | %s | %s | %s |\n", m.Name, m.Type, labels, m.Help)
	}
}
