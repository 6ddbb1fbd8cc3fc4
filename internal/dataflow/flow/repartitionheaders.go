package flow

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// Header keys in repartition topics. They are part of the stored format.
const (
	// CarriedHeader is the first header of a data record. It holds the record's carried watermark.
	CarriedHeader = "w"
	// StampedHeader replaces CarriedHeader if a repartition.Stamp or a PartialStamp precedes the carried watermark.
	StampedHeader = "w2"
	// ControlHeader is the only header of a watermark record.
	ControlHeader = "weir.control"
)

// FirstHeader returns the key and value of the first header of a data record, and appends the value to dst. stamp may be nil.
func FirstHeader(dst, stamp []byte, ms, carried int64) (key string, value []byte) {
	if stamp == nil {
		return CarriedHeader, eventtime.AppendCarried(dst, ms, carried)
	}
	return StampedHeader, eventtime.AppendCarried(append(dst, stamp...), ms, carried)
}

// IsWatermarkRecord reports whether a record of a repartition topic with these headers is a watermark record.
func IsWatermarkRecord(headers []kgo.RecordHeader) bool {
	return len(headers) == 1 && headers[0].Key == ControlHeader
}
