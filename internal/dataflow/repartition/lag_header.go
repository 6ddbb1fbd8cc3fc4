package repartition

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Lag is the value of a watermark record's header. It tells wall-clock timers whether a record that cancels one may
// still be upstream. It is a list of uvarints: the writers in Behind, and then lagBase plus the time by which ProcessedUntil precedes the
// record's timestamp.
type Lag struct {
	// Behind lists the writers that cannot tell such a time yet, as during their startup backlog, and those that have stopped.
	Behind []int32
	// ProcessedUntil is a wall-clock time by which the record's writers have passed on all that had reached the source topics. With None, the
	// item is absent. The timestamp then applies, unless a writer is behind.
	ProcessedUntil int64
}

const lagBase = 1 << 32

// Append encodes the header of a record with the given timestamp.
func (l Lag) Append(dst []byte, timestamp int64) []byte {
	for _, writer := range l.Behind {
		dst = binary.AppendUvarint(dst, uint64(writer))
	}
	if l.ProcessedUntil == eventtime.None || l.ProcessedUntil >= timestamp && len(l.Behind) == 0 {
		return dst
	}
	return binary.AppendUvarint(dst, lagBase+uint64(timestamp-min(l.ProcessedUntil, timestamp)))
}

func parseLag(list []byte, timestamp int64) (Lag, error) {
	l := Lag{ProcessedUntil: eventtime.None}
	for len(list) > 0 {
		item, n := binary.Uvarint(list)
		switch {
		case n <= 0, item >= maxWriters && item < lagBase, item > math.MaxInt64:
			return l, fmt.Errorf("watermark record header %s is not a list of task numbers, so the record is corrupt; "+
				"only this application may write to the topic", flow.ControlHeader)
		case item >= lagBase:
			l.ProcessedUntil = timestamp - int64(item-lagBase)
		default:
			l.Behind = append(l.Behind, int32(item))
		}
		list = list[n:]
	}
	return l, nil
}
