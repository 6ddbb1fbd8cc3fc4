// Package outboxtable holds what the polling relay and change data capture share: the mapping of a row of weir_outbox to a record,
// and the claim that keeps them from both publishing one outbox.
package outboxtable

import (
	"fmt"
	"strconv"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Headers that are added to each record. Package outbox exports them.
const (
	IDHeader          = "event-id"
	TypeHeader        = "event-type"
	TenantHeader      = "tenant"
	AggregateHeader   = "aggregate"
	VersionHeader     = "aggregate-version"
	CorrelationHeader = "correlation-id"
	CausationHeader   = "causation-id"
)

// Columns lists the columns of weir_outbox that make up a Row.
const Columns = "id, tenant, aggregate, aggregate_id, version, type, topic, payload, header_keys, header_values, correlation, causation, " +
	"created_at"

// Row is an event as it is stored in weir_outbox.
type Row struct {
	ID                             uuid.UUID
	Tenant, Aggregate, AggregateID string
	Version                        int64
	Type, Topic                    string
	Payload                        []byte
	HeaderKeys                     []string
	HeaderValues                   [][]byte
	Correlation, Causation         string
	CreatedAt                      time.Time
}

// Fields returns the scan targets for Columns.
func (r *Row) Fields() []any {
	return []any{
		(*[16]byte)(&r.ID), &r.Tenant, &r.Aggregate, &r.AggregateID, &r.Version, &r.Type, &r.Topic, &r.Payload, &r.HeaderKeys,
		&r.HeaderValues, &r.Correlation, &r.Causation, &r.CreatedAt,
	}
}

// Record returns the record that publishes the event. If the row is malformed, it returns an error and the record without the event's
// own headers.
func (r *Row) Record() (record *kgo.Record, err error) {
	added := [...]struct{ key, value string }{
		{IDHeader, r.ID.String()}, {TypeHeader, r.Type}, {TenantHeader, r.Tenant}, {AggregateHeader, r.Aggregate},
		{VersionHeader, strconv.FormatInt(r.Version, 10)}, {CorrelationHeader, r.Correlation}, {CausationHeader, r.Causation},
	}
	headers := make([]kgo.RecordHeader, 0, len(r.HeaderKeys)+len(added))
	if len(r.HeaderKeys) != len(r.HeaderValues) {
		err = fmt.Errorf("event %s in weir_outbox has %d header_keys but %d header_values; correct the row",
			r.ID, len(r.HeaderKeys), len(r.HeaderValues))
	}
	for i := 0; err == nil && i < len(r.HeaderKeys); i++ {
		headers = append(headers, kgo.RecordHeader{Key: r.HeaderKeys[i], Value: r.HeaderValues[i]})
	}
	size := len(r.AggregateID)
	for _, h := range added {
		size += len(h.value)
	}
	text := append(make([]byte, 0, size), r.AggregateID...) // one allocation for the key and all values
	key := text[:len(text):len(text)]
	for _, h := range added {
		if h.value != "" {
			text = append(text[len(text):], h.value...)
			headers = append(headers, kgo.RecordHeader{Key: h.key, Value: text[:len(text):len(text)]})
		}
	}
	return &kgo.Record{Topic: r.Topic, Key: key, Value: r.Payload, Timestamp: r.CreatedAt, Headers: headers}, err
}
