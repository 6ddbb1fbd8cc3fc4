package metrics

// Relay lists the metrics of an outbox relay, which package postgres/outbox collects.
var Relay = []Metric{
	{"relay_active", "gauge", nil, "1 while this relay holds the outbox's lease and works; 0 while it stands by, starts or fails."},
	{"relay_backlog_events", "gauge", nil,
		"Events in the outbox, counted up to 1,000,000 every 5 seconds by active and standby relays. Absent while the query fails."},
	{"relay_oldest_event_seconds", "gauge", nil,
		"Age of the first event in the outbox, measured with the backlog; 0 if there is none."},
	{"relay_published_events_total", "counter", nil, "Events whose commit to Kafka was acknowledged to this relay."},
	{"relay_restarts_total", "counter", nil, "Times that the relay reconnected after a transient error or after losing the lease."},
}
