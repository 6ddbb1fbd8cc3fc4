package metrics

// Ingest lists the metrics of stream.Ingest.
var Ingest = []Metric{
	{"ingest_active", "gauge", nil, "1 while this instance reads the source; 0 while it stands by, starts or recovers from an error."},
	{"ingest_ready", "gauge", nil, "1 while this instance reads the whole source or stands by."},
	{"ingest_problems", "gauge", nil, "Parts of the source, such as tables, that are not being ingested while the others continue."},
	{"ingest_warnings", "gauge", nil, "Parts of the source, such as tables, that are being ingested but may differ from their topics."},
	{"ingest_records_total", "counter", nil, "Records committed to their destination topics."},
	{"ingest_commits_total", "counter", nil, "Transactions committed, including those that only advance the position."},
	{"ingest_rejected_records_total", "counter", []string{"reason"}, "Records that the error policy skipped or dead-lettered."},
	{"ingest_restarts_total", "counter", nil, "Times that the instance retried after a transient error or after losing the active role."},
	{"ingest_lag_messages", "gauge", nil, "Messages waiting in the source, measured every 5 seconds. Absent if the source cannot tell."},
	{"ingest_lag_bytes", "gauge", nil, "Bytes waiting in the source, such as unread WAL. Absent if the source cannot tell."},
	{"ingest_retained_bytes", "gauge", nil,
		"Bytes that the source's server keeps for this reader, such as the WAL of a replication slot. Absent if the source cannot tell."},
	{"ingest_oldest_message_seconds", "gauge", nil,
		"Age of the oldest message known to be uncommitted, in the current batch or as reported by the source; 0 if there is none."},
}
