package metrics

import (
	"fmt"
	"io"
	"strings"
)

// A Metric is the name of a metric and what is to be known of it. Its name has
// the prefix weir_ besides, and all have the labels app and instance_id.
type Metric struct {
	Name   string
	Type   string // counter, gauge or histogram
	Labels []string
	Help   string
}

// All are the metrics of an app. docs/metrics.md is made of them.
var All = []Metric{
	{"records_in_total", "counter", []string{"topic"}, "Records processed and committed."},
	{"records_out_total", "counter", []string{"topic"},
		"Records written and committed: outputs, changelogs, repartition topics with their control records, and dead letters."},
	{"records_dropped_total", "counter", []string{"operator", "reason"},
		"Records that went no further. A late record counts once for each window that it missed."},
	{"dead_letters_total", "counter", []string{"topic"}, "Records written to a dead-letter topic, and committed."},
	{"dead_letters_open", "gauge", []string{"topic"},
		"Dead letters that were neither redriven nor purged nor replaced. One instance counts them for all, every 15 seconds."},
	{"dead_letter_oldest_seconds", "gauge", []string{"topic"}, "Age of the oldest open dead letter; 0 if there is none."},
	{"lag_records", "gauge", []string{"topic", "partition"},
		"Offsets between what is processed and the end of the partition, as last fetched."},
	{"task_watermark_seconds", "gauge", []string{"task"}, "The task's watermark: event time, in seconds since the epoch."},
	{"input_watermark_seconds", "gauge", []string{"task", "topic"},
		"The watermark of an input partition of a task: the lowest that is not idle holds the task's. One without records has none," +
			" and holds the task's too, unless it is idle."},
	{"input_idle", "gauge", []string{"task", "topic"},
		"1 while an input partition of a task is idle, and so holds nothing back; else 0."},
	{"input_watermark_delay_seconds", "gauge", []string{"task", "topic"}, "How far an input's watermark is behind the clock."},
	{"process_seconds", "histogram", nil, "How long a record took to pass through its task's operators, averaged over a batch."},
	{"end_to_end_seconds", "histogram", []string{"topic"},
		"Age, by its Kafka timestamp, of the newest record of an input when its effects were committed."},
	{"commits_total", "counter", nil, "Intervals committed."},
	{"commit_seconds", "histogram", nil, "How long commits took, from the barrier to the end of the transaction."},
	{"aborts_total", "counter", nil, "Intervals that were dropped because they could not be committed, or may not have been."},
	{"client_rebuilds_total", "counter", nil, "Times that a worker had to start again with a new Kafka client."},
	{"tasks", "gauge", []string{"worker", "state"}, "Tasks by state: assigned, or running, which means restored and processing."},
	{"cache_bytes", "gauge", []string{"worker", "store"}, "Memory that the cache of a store takes."},
	{"unwritten_rows", "gauge", []string{"worker", "store"}, "Committed rows that Pebble does not hold yet: what a crash makes replay."},
	{"lost_tails_total", "counter", []string{"topic"},
		"Partitions that were found to have lost records that had been processed. The log says which, and where it went on."},
	{"refused_topics", "gauge", nil,
		"Topics that match a pattern of the topology, and cannot be read with the others. The log says why."},
	{"restored_records", "gauge", []string{"store"}, "Records of a store's changelog replayed since the start."},
	{"restores", "gauge", nil, "Stores' partitions that had records to replay since the start."},
	{"restore_remaining_records", "gauge", nil, "Records of changelogs still to be replayed."},
	{"state_copies_ready", "gauge", nil, "Tasks of other instances whose state is copied here, and as new as their changelogs."},
	{"state_disk_bytes", "gauge", nil, "Size of the state on disk."},
	{"global_table_rows", "gauge", []string{"table"}, "Rows of a global table, which each instance has whole."},
	{"global_table_lag_records", "gauge", []string{"table"},
		"Offsets between what the instance has read of a global table's topic and its end, as last fetched."},
	{"database_lag_records", "gauge", []string{"operator", "partition"},
		"Offsets of a log that its database (Stream.Into) has not passed yet, as last asked."},
	{"database_written_seconds", "gauge", []string{"operator", "partition"},
		"When a database (Stream.Into) last took something, in seconds since the epoch."},
	{"queries_total", "counter", []string{"result"},
		"Questions about state that the instance was asked by programs: answered, moving (the task was on its way to another instance)," +
			" refused (there is no such store, or it cannot answer that), busy (too many at a time) or failed."},
	{"query_seconds", "histogram", nil, "How long questions about state took, also those that were not answered."},
}

// find returns the metric of that name, which must be in All.
func find(name string) Metric {
	for _, m := range All {
		if m.Name == name {
			return m
		}
	}
	panic("metrics: " + name + " is not in All")
}

// Document writes docs/metrics.md.
func Document(w io.Writer) error {
	var b strings.Builder
	b.WriteString(`# Metrics

What an app tells Prometheus: ` + "`Config.Metrics`" + ` is where, and ` + "`-http`" + ` of a job serves it under /metrics. All metrics have
the labels ` + "`app` and `instance_id`" + `. Rules for alerts are in [alerts.yaml](alerts.yaml), and a dashboard for Grafana in
[dashboard.json](dashboard.json): "make test" reads both with Prometheus' own code, and lets each alert fire. What a scrape costs is
in [performance.md](performance.md). This page is made from internal/metrics/names.go.

| metric | type | labels | |
|---|---|---|---|
`)
	for _, m := range All {
		labels := ""
		if len(m.Labels) > 0 {
			labels = "`" + strings.Join(m.Labels, "`, `") + "`"
		}
		fmt.Fprintf(&b, "| `weir_%s` | %s | %s | %s |\n", m.Name, m.Type, labels, m.Help)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
