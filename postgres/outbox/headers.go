package outbox

import (
	"fmt"
	"strconv"

	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/stream"
)

// ID returns the event ID of a record that [Relay] published, or an error if it has no [IDHeader]. Pass it to
// [stream.Stream.DeduplicateRecord].
func ID[K, V any](r stream.Record[K, V]) (string, error) { return requireHeader(r.Headers, IDHeader) }

// Version returns the aggregate version of a record that [Relay] published, or an error if it has no valid
// [VersionHeader]. Pass it to [stream.Stream.LatestVersionRecord].
func Version[K, V any](r stream.Record[K, V]) (int64, error) {
	text, err := requireHeader(r.Headers, VersionHeader)
	if err != nil {
		return 0, err
	}
	version, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, stream.Permanent(fmt.Errorf("header %s is %.40q, which is not a 64-bit integer", VersionHeader, text))
	}
	return version, nil
}

// EventID returns the ID, tenant, aggregate type and version of a record that [Relay] published. Only the ID is required.
// Pass EventID to [postgres.OnceRecord], or its result to [postgres.DB.Once].
func EventID[K, V any](r stream.Record[K, V]) (id postgres.EventID, err error) {
	id.Tenant, id.Aggregate = string(r.Headers.Get(TenantHeader)), string(r.Headers.Get(AggregateHeader))
	if id.Event, err = ID(r); err == nil && r.Headers.Get(VersionHeader) != nil {
		id.Version, err = Version(r)
	}
	return id, err
}

func requireHeader(headers stream.Headers, key string) (string, error) {
	value := headers.Get(key)
	if len(value) == 0 {
		return "", stream.Permanent(fmt.Errorf("the record has no %s header; it was not published by an outbox relay", key))
	}
	return string(value), nil
}
