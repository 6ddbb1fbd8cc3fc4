package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// A Mark is the last record of a changelog that rows in Pebble stand for, and who wrote it. A log that lost its tail and
// grew again has another record in its place: rows that came from the lost ones must not stay. The position does not
// tell, since rows may be newer than it.
type Mark struct {
	Next     int64 // the offset after the record; 0 if there is none
	Producer int64 // the id of its producer, and that one's epoch; negative if it had none
	Epoch    int16
}

// markKey is where the mark stands, beside the position.
const markKey = "mark"

const markBytes = 18

// Mark returns what Reach last said, in this process or another, of rows that are there.
func (p *Partition) Mark() (Mark, error) {
	v, closer, err := pebbleOf(p.db).Get(p.key(positionKind, markKey))
	if errors.Is(err, pebble.ErrNotFound) {
		return Mark{}, nil
	} else if err != nil {
		return Mark{}, p.broken("read the mark of the changelog", err)
	}
	defer closer.Close()
	if len(v) != markBytes {
		return Mark{}, p.fail("read the mark of the changelog", fmt.Errorf("it has %d bytes, want %d", len(v), markBytes))
	}
	return Mark{
		Next: int64(binary.BigEndian.Uint64(v)), Producer: int64(binary.BigEndian.Uint64(v[8:])), Epoch: int16(binary.BigEndian.Uint16(v[16:])),
	}, nil
}

// Reach says which record is the last that rows may stand for which are written from now on. Nothing else may use the
// partition meanwhile.
func (p *Partition) Reach(m Mark) {
	if m.Next > p.mark.Next {
		p.mark = m
	}
}

// setMark adds the mark to a batch, if it is another than Pebble has.
func (b *batch) setMark() error {
	m := b.p.mark
	if m == b.p.marked {
		return nil
	}
	v := binary.BigEndian.AppendUint64(make([]byte, 0, markBytes), uint64(m.Next))
	v = binary.BigEndian.AppendUint64(v, uint64(m.Producer))
	return b.set(positionKind, markKey, binary.BigEndian.AppendUint16(v, uint16(m.Epoch)))
}
