package flow

import "github.com/twmb/franz-go/pkg/kgo"

// Header keys in repartition topics. They are part of the stored format.
const (
	// CarriedHeader is the first header of a data record. It holds the record's carried watermark.
	CarriedHeader = "w"
	// ControlHeader is the only header of a watermark record.
	ControlHeader = "weir.control"
)

// IsWatermarkRecord reports whether a record of a repartition topic with these headers is a watermark record.
func IsWatermarkRecord(headers []kgo.RecordHeader) bool {
	return len(headers) == 1 && headers[0].Key == ControlHeader
}
