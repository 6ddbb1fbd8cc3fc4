package repartition

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Stamp is what a data record of an ordered topic tells about its writer. It is encoded as
//
//	flags      byte; 0, unlike in a flow.PartialStamp
//	writer     uvarint
//	order time varint, minus the Kafka timestamp
//	watermark  varint, subtracted from the Kafka timestamp
//
// The differences may overflow; decoding reverses that.
type Stamp struct {
	Writer    int32
	Order     int64
	Watermark int64 // what the writer could have reported just before the record
}

// Append encodes the stamp of a record with the event time ms.
func (s Stamp) Append(dst []byte, ms int64) []byte {
	ms = eventtime.KafkaTime(ms)
	dst = binary.AppendUvarint(append(dst, 0), uint64(s.Writer))
	return binary.AppendVarint(binary.AppendVarint(dst, s.Order-ms), ms-s.Watermark)
}

// IsStamped reports whether r is a data record with a Stamp.
func IsStamped(r *kgo.Record) bool {
	return len(r.Headers) > 0 && r.Headers[0].Key == flow.StampedHeader && !flow.IsPartial(r.Headers)
}

// parseStamp returns the stamp of a record for which IsStamped holds, and the header that it would have without one.
func parseStamp(r *kgo.Record) (Stamp, kgo.RecordHeader, error) {
	d, ms := varint.Reader{Rest: r.Headers[0].Value}, r.Timestamp.UnixMilli()
	flags, writer := d.Byte(), d.Uvarint()
	s := Stamp{Writer: int32(writer), Order: ms + d.Varint(), Watermark: ms - d.Varint()}
	switch {
	case flags != 0:
		return s, r.Headers[0], fmt.Errorf("header %s has the unknown flags %#x; run the newer version of Weir that wrote it",
			flow.StampedHeader, flags)
	case d.Err != nil || writer >= maxWriters || s.Order == eventtime.Infinite:
		return s, r.Headers[0], fmt.Errorf("header %s is corrupt: %.40x; only this application may write to the topic",
			flow.StampedHeader, r.Headers[0].Value)
	}
	return s, kgo.RecordHeader{Key: flow.CarriedHeader, Value: d.Rest}, nil
}

// RemoveStamp removes the stamp of a data record. It leaves other records unchanged, and a corrupt stamp for the reader to report.
func RemoveStamp(r *kgo.Record) {
	if IsStamped(r) {
		_, r.Headers[0], _ = parseStamp(r)
	}
}
