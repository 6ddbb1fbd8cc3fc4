package eventtime

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/varint"
)

// Each record in a repartition topic has a header with its carried watermark: the watermark of its source partition
// just before the record was read. The header value is a little-endian base-128 varint. Its two low bits are flags, and
// the rest is the zigzag-encoded difference between event time and watermark. A difference of a few minutes takes at
// most three bytes.
const (
	carriedNone     = 1 << 0 // there is no watermark; the difference is left at zero
	carriedMinusOne = 1 << 1 // the event time is -1, written to Kafka as 0

	carriedFlags = 2                // bits
	carriedFirst = 7 - carriedFlags // bits of the difference in the first byte
)

// noTimestamp is Kafka's marker for a missing timestamp. In Weir it is a valid event time, 1 ms before the epoch.
const noTimestamp = -1

// KafkaTime returns the Kafka timestamp for an internal record with event time ts. It equals ts, except that -1
// (Kafka's "no timestamp") becomes 0; a flag in the record's watermark header restores it.
func KafkaTime(ts int64) int64 {
	if ts == noTimestamp {
		return 0
	}
	return ts
}

// AppendCarried encodes the watermark header of a repartition topic record and appends it to dst. ts is the record's
// event time, and carried is the watermark of its source partition just before the record was read. The record must be
// produced with timestamp KafkaTime(ts).
func AppendCarried(dst []byte, ts, carried int64) []byte {
	var flags byte
	if ts == noTimestamp {
		flags |= carriedMinusOne
	}
	if carried == None {
		return append(dst, flags|carriedNone)
	}
	diff := varint.Zigzag(ts - carried) // may overflow; decoding reverses the wraparound
	first := flags | byte(diff<<carriedFlags)&0x7f
	if diff >>= carriedFirst; diff == 0 {
		return append(dst, first)
	}
	return binary.AppendUvarint(append(dst, first|0x80), diff)
}

// ParseCarried decodes b, the watermark header of a repartition topic record whose Kafka timestamp is kafkaTs. It
// returns the record's event time and the watermark of its source partition just before the record was read. It returns
// an error unless b is in the format of [AppendCarried].
func ParseCarried(b []byte, kafkaTs int64) (ts, carried int64, err error) {
	if len(b) == 0 {
		return 0, 0, errors.New("watermark: the record's watermark header is empty")
	}
	first := b[0]
	diff := uint64(first&0x7f) >> carriedFlags
	r := varint.Reader{Rest: b[1:]}
	if first&0x80 != 0 {
		rest := r.MinimalUvarint()
		r.Require(rest != 0 && rest < 1<<(64-carriedFirst))
		diff |= rest << carriedFirst
	}
	if r.Finish() != nil || first&carriedNone != 0 && diff != 0 {
		return 0, 0, fmt.Errorf("watermark: the record's watermark header is corrupt: %x", b)
	}
	if ts, err = eventTime(first, kafkaTs); err != nil {
		return 0, 0, err
	}
	if first&carriedNone != 0 {
		return ts, None, nil
	}
	if carried = ts - varint.Unzigzag(diff); carried == None {
		return 0, 0, fmt.Errorf("watermark: the record's watermark header is corrupt: %x", b)
	}
	return ts, carried, nil
}

// eventTime recovers a record's event time from its header flags and Kafka timestamp.
func eventTime(flags byte, kafkaTs int64) (int64, error) {
	switch {
	case flags&carriedMinusOne == 0 && kafkaTs == noTimestamp:
		return 0, errors.New("watermark: a record of an internal topic has no timestamp, " +
			"so this job did not write it and cannot continue; " +
			"first stop any other program that writes to this topic, and then restore an earlier savepoint with streamrun restore")
	case flags&carriedMinusOne == 0:
		return kafkaTs, nil
	case kafkaTs != 0:
		return 0, fmt.Errorf("watermark: the broker overwrote the timestamp of a record in an internal topic with %d; the job cannot "+
			"continue, so first set message.timestamp.type=CreateTime on the topic, and then restore an earlier savepoint with "+
			"streamrun restore", kafkaTs)
	default:
		return noTimestamp, nil
	}
}
