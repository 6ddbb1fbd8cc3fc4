package checkpoint

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/internal/data/varint"
)

// Frontier records the event time up to which one state store has closed its windows. It is committed with the input
// offsets, so that closed windows stay closed after a restart.
//
// The time excludes the grace period. It therefore stays valid when a new version of the application changes the grace
// period or the upstream operators.
type Frontier struct {
	Store  uint64 // FNV-1a hash of the store's name, so that long names cannot overflow the metadata
	Closed int64  // everything up to here has been emitted
	Target int64  // goal of a partly finished pass of closing windows; equal to Closed if there is none
}

// MaxFrontiers is the number of state stores whose [Frontier] (window closing time) is guaranteed to fit in the
// metadata of one committed Kafka offset, provided that Meta.Stores is empty.
const MaxFrontiers = 150

// Frontiers are encoded as an extra entry of Meta.Stores, under a name that no store can have.
const frontiersEntry = "/f"

// appendFrontiers appends that entry. Differences may wrap around; decoding wraps them back.
func (m Meta) appendFrontiers(b []byte) []byte {
	var list []byte
	for _, f := range m.Frontiers {
		list = binary.BigEndian.AppendUint64(list, f.Store)
		list = binary.AppendVarint(list, f.Closed-m.Fired)
		list = binary.AppendVarint(list, f.Target-f.Closed)
	}
	b = binary.AppendVarint(lenprefix.Append(b, frontiersEntry), 0)
	return lenprefix.Append(b, list)
}

func decodeFrontiers(list string, fired int64) ([]Frontier, error) {
	var frontiers []Frontier
	for d := (varint.Reader{Rest: []byte(list)}); len(d.Rest) > 0; {
		store, closed, pending := d.Take(8), fired+d.Varint(), d.Varint()
		if d.Err != nil {
			return nil, fmt.Errorf("cannot decode the window closing times in the offset metadata: %w; "+
				"the metadata is corrupt, so restore an earlier savepoint with streamrun restore", d.Err)
		}
		frontiers = append(frontiers, Frontier{Store: binary.BigEndian.Uint64(store), Closed: closed, Target: closed + pending})
	}
	return frontiers, nil
}
