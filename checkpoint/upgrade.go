package checkpoint

import (
	"slices"

	"github.com/weirstream/weir/internal/data/varint"
)

// metaVersionFirst lacks Idle, Topic and Partitions, which follow the three watermarks in version 2.
const metaVersionFirst = 1

// upgradeMeta converts encoded metadata of version 1 to version 2, with zero for the missing fields, which means that they are unknown.
// It returns other metadata unchanged.
func upgradeMeta(b []byte) []byte {
	d := varint.Reader{Rest: b}
	if d.Byte() != metaVersionFirst {
		return b
	}
	for range 3 {
		d.Varint()
	}
	if d.Err != nil {
		return nil // DecodeMeta reports that it is truncated
	}
	watermarks := b[1 : len(b)-len(d.Rest)]
	return slices.Concat([]byte{metaVersion}, watermarks, make([]byte, 1+len(Meta{}.Topic)+1), d.Rest)
}
