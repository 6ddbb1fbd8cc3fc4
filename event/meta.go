package event

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
	"uuid"
)

// Meta is the envelope of an event or a command. Only ID is required.
type Meta struct {
	ID          string    // unique per Source and Tenant, and the same in every copy of the event
	Type        string    // such as "placed"
	Source      string    // the producer, as a URI reference such as "/shop/orders"
	Tenant      string    // the owner of the aggregate
	Aggregate   string    // the kind of entity that the event is about, such as "order"
	AggregateID string    // the entity's ID within Tenant and Aggregate
	Correlation string    // shared by all events of one business transaction
	Causation   string    // the ID of the event or command that caused this one
	Version     int64     // the aggregate's version after the event
	Schema      int       // the schema version of the payload
	Time        time.Time // when the event occurred
}

// Child returns the envelope of an event or command of type typ that m causes. Use n to number several children of one type.
//
// The child's ID is a UUID derived from m.Source, m.Tenant, m.ID, typ and n, so processing m again yields the same ID, in
// every release. Its Causation is m.ID, Tenant and Correlation are copied, and the other fields are zero. If m has no ID,
// the child has none either: otherwise unrelated children would be taken for duplicates.
func (m Meta) Child(typ string, n int) Meta {
	child := Meta{Type: typ, Tenant: m.Tenant, Correlation: m.Correlation, Causation: m.ID}
	if m.ID == "" {
		return child
	}
	// This encoding is a contract. The lengths keep ("ab", "c") and ("a", "bc") apart.
	name := make([]byte, 0, 192)
	for _, part := range [...]string{m.Source, m.Tenant, m.ID, typ} {
		name = append(binary.BigEndian.AppendUint64(name, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(name, uint64(n)))
	id := uuid.UUID(sum[:16])
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80 // version 8 and the variant of RFC 9562
	child.ID = id.String()
	return child
}
