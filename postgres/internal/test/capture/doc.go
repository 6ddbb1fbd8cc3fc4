// Package capture tests change data capture, the outbox relay and a PostgreSQL sink as processes that are killed and suspended.
package capture
