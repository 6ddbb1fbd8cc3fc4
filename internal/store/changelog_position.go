package store

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
)

// A Position is the changelog checkpoint of a store partition: the offset up to which Pebble holds all changes.
type Position struct {
	Offset int64 // all changes before this offset are in Pebble
	Wall   int64 // time of the corresponding commit, in Unix milliseconds
	// Log is the topic ID of the changelog. It is filled in on write with the ID passed to Partition.Follow.
	Log [16]byte
}

func (p Position) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(p.Offset))
	return append(binary.BigEndian.AppendUint64(b, uint64(p.Wall)), p.Log[:]...)
}

func decodePosition(b []byte) (Position, error) {
	if len(b) != 16 && len(b) != 32 {
		return Position{}, fmt.Errorf("the state directory is corrupt: a store's recorded position has %d bytes, want 32; "+
			remedy.DeleteStateDir, len(b))
	}
	p := Position{Offset: int64(binary.BigEndian.Uint64(b)), Wall: int64(binary.BigEndian.Uint64(b[8:]))}
	copy(p.Log[:], b[16:]) // missing from 16-byte positions, which forces a restore
	return p, nil
}

// Position returns the changelog offset up to which the partition's local data is complete, which is where a restore
// resumes. The boolean is false if none has been saved.
func (p *Partition) Position() (Position, bool, error) {
	v, err := p.metadataRow("", readPosition)
	if err == nil && v == nil {
		v, err = p.metadataRow(joinPositionKey, readPosition)
	}
	if err != nil || v == nil {
		return Position{}, false, err
	}
	pos, err := decodePosition(v)
	return pos, err == nil, err
}

const readPosition = "read the changelog position"

// positionKey returns the key under which the position is written.
func (p *Partition) positionKey() string {
	if p.joins != nil {
		return joinPositionKey
	}
	return ""
}

// Follow sets log as the Kafka topic ID of the partition's changelog. The ID is saved with each later changelog offset,
// so that a deleted and recreated topic can be detected. Follow must not be called concurrently with other uses of the
// partition.
func (p *Partition) Follow(log [16]byte) { p.log = log }
