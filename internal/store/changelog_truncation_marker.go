package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/data/remedy"
)

// A Mark identifies the newest changelog record that rows in Pebble may reflect, by offset and producer. It detects log
// truncation: if the changelog now has a different record at that offset, the local rows must be discarded. Position is
// not sufficient for this, because rows may be newer than it.
type Mark struct {
	Next     int64 // the offset after the record; 0 if there is none
	Producer int64 // producer ID, to which Epoch belongs; negative if the record had none
	Epoch    int16
}

// markKey is the key of the Mark under positionKind.
const markKey = "mark"

const markBytes = 18

// Mark returns the offset and producer of the newest changelog record that the partition's local rows may reflect, or
// the zero Mark if none was saved. Comparing it with the changelog topic detects log truncation.
func (p *Partition) Mark() (Mark, error) {
	v, closer, err := pebbleOf(p.db).Get(p.key(positionKind, markKey))
	if errors.Is(err, pebble.ErrNotFound) {
		return Mark{}, nil
	} else if err != nil {
		return Mark{}, p.storageError("read the changelog truncation marker", err)
	}
	defer closer.Close()
	if len(v) != markBytes {
		return Mark{}, p.fail("read the changelog truncation marker",
			fmt.Errorf("the state directory is corrupt: the stored changelog truncation marker has %d bytes, want %d; "+
				remedy.DeleteStateDir, len(v), markBytes))
	}
	return Mark{
		Next: int64(binary.BigEndian.Uint64(v)), Producer: int64(binary.BigEndian.Uint64(v[8:])), Epoch: int16(binary.BigEndian.Uint16(v[16:])),
	}, nil
}

// Reach records m as the newest changelog record that the partition's local rows may reflect, for detecting log
// truncation later. m is saved with the next write to disk. Reach must not be called concurrently with other uses of
// the partition.
func (p *Partition) Reach(m Mark) {
	if m.Next > p.mark.Next {
		p.mark = m
	}
}

// setMark adds the mark to the batch if it has changed.
func (b *batch) setMark() error {
	m := b.p.mark
	if m == b.p.savedMark {
		return nil
	}
	v := binary.BigEndian.AppendUint64(make([]byte, 0, markBytes), uint64(m.Next))
	v = binary.BigEndian.AppendUint64(v, uint64(m.Producer))
	return b.set(positionKind, markKey, binary.BigEndian.AppendUint16(v, uint16(m.Epoch)))
}
