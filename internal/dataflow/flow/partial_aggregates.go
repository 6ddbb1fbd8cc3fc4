package flow

import (
	"encoding/binary"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// partialFlag is the first byte of the StampedHeader of a partial aggregate.
const partialFlag = 1

// A PartialID says into which store a partial aggregate may be merged. It is stored in repartition topics.
type PartialID struct {
	Store      uint32 // hash of the name
	Definition uint32 // hash of what its rows mean
}

// PartialIDOf returns the ID for the store with this name and definition.
func PartialIDOf(store, definition string) PartialID {
	return PartialID{uint32(StoreHash(store)), uint32(StoreHash(definition))}
}

// IsFor reports whether the ID belongs to any definition of a store.
func (id PartialID) IsFor(store string) bool { return id.Store == uint32(StoreHash(store)) }

// A PartialStamp takes the place of a repartition.Stamp in a record that stands for several. It is encoded as
//
//	flags      byte; partialFlag
//	store      4 bytes, big-endian
//	definition 4 bytes, big-endian
//	records    uvarint
type PartialStamp struct {
	PartialID
	Records int64
}

// Append encodes the stamp.
func (s PartialStamp) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, partialFlag), s.Store)
	return binary.AppendUvarint(binary.BigEndian.AppendUint32(dst, s.Definition), uint64(s.Records))
}

// IsPartial reports whether a record of a repartition topic with these headers is a partial aggregate.
func IsPartial(headers []kgo.RecordHeader) bool {
	return len(headers) > 0 && headers[0].Key == StampedHeader && len(headers[0].Value) > 0 && headers[0].Value[0] == partialFlag
}

// ParsePartial returns the stamp of a partial aggregate, and its encoded carried watermark. ok is false for any other record.
func ParsePartial(headers []kgo.RecordHeader) (s PartialStamp, carried []byte, ok bool) {
	const fixed = 1 + 4 + 4
	if !IsPartial(headers) || len(headers[0].Value) < fixed {
		return s, nil, false
	}
	b := headers[0].Value
	records, n := binary.Uvarint(b[fixed:])
	if n <= 0 || records == 0 || records > math.MaxInt64 {
		return s, nil, false
	}
	return PartialStamp{PartialID{binary.BigEndian.Uint32(b[1:]), binary.BigEndian.Uint32(b[5:])}, int64(records)}, b[fixed+n:], true
}

// A PartialTarget is the store for which a repartition sink combines. All tasks of an instance share it.
type PartialTarget struct {
	Node int
	ID   PartialID
	// Failed is set once a partial aggregate could not be sent. The instance then sends the records themselves.
	Failed atomic.Bool
}

// A PartialMerger adds a partial aggregate to the store of an aggregation. If Merge cannot decode it, it changes nothing.
type PartialMerger struct {
	Node  int32
	Merge func(c *Context, key, value []byte) (keyErr, valueErr error)
}

// Partials holds what the operators of a task need to send and receive partial aggregates.
type Partials struct {
	Dropped []string // the stores whose partial aggregates are discarded
	Mergers map[PartialID]PartialMerger

	Sending []byte // the encoded PartialStamp of the record on its way to a sink, or nil

	// While a partial aggregate is processed: its store, and the number of its records.
	Node    int32
	Records int64
}

// recordsAt returns for how many records the current one stands at a node.
func (p *Partials) recordsAt(node int32) int64 {
	if p.Records > 0 && p.Node == node {
		return p.Records
	}
	return 1
}
