package savepoint

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// A Handover marks the savepoint from which a deployment rewrites a stopped application. It has no files for the changelogs that stay as
// they are, so it can be restored only to that application, and only as long as that has not moved.
type Handover struct {
	InPlace []string `json:"in_place,omitempty"` // the changelogs without files
	// Committed holds the group's offsets at the cut. Those of the manifest differ after a backfill.
	Committed []Offset `json:"committed"`
	Backup    string   `json:"backup,omitempty"` // location of a complete savepoint from before the deployment
	// Corrections has one file for each sink topic that a backfill corrects. Its keys are those of PlacedKey.
	Corrections []File `json:"corrections,omitempty"`
	// Replacements has one such file with all rows of each database sink whose table a backfill replaces. See ReplacementOf.
	Replacements []File `json:"replacements,omitempty"`
}

// The formats of a savepoint with a Handover, and of one that also has corrections or replacements.
const (
	handoverFormat    = 2
	correctionsFormat = 3
)

// Corrections returns Handover.Corrections, or nil for another savepoint.
func (m *Manifest) Corrections() []File {
	if m.Handover == nil {
		return nil
	}
	return m.Handover.Corrections
}

// Replacements returns Handover.Replacements, or nil for another savepoint.
func (m *Manifest) Replacements() []File {
	if m.Handover == nil {
		return nil
	}
	return m.Handover.Replacements
}

// ReplacementOf returns File.Topic for the rows of a database sink.
func ReplacementOf(sink string) string { return sink + "-replacement" }

// PlacedKey returns a key behind the number of its partition.
func PlacedKey(partition int32, key []byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(partition)), key...)
}

// SplitPlacedKey is the inverse of PlacedKey.
func SplitPlacedKey(placed []byte) (partition int32, key []byte) {
	number, size := binary.Uvarint(placed)
	return int32(number), placed[max(size, 0):]
}

// IsInPlace reports whether the savepoint leaves the rows of a changelog in Kafka.
func (m *Manifest) IsInPlace(topic string) bool {
	return m.Handover != nil && slices.Contains(m.Handover.InPlace, topic)
}

func (m *Manifest) format() int {
	switch {
	case len(m.Corrections())+len(m.Replacements()) > 0:
		return correctionsFormat
	case m.Handover != nil:
		return handoverFormat
	}
	return Format
}

// CreateHandover is like Create, but chooses a location that List ignores.
func CreateHandover(dest, id string) (*Savepoint, error) { return Create(dest, "handover-"+id) }

// CopyFile copies a data file of another savepoint, as that of the same partition of topic. The caller adds the returned entry to
// Manifest.Files.
func (s *Savepoint) CopyFile(ctx context.Context, from *Savepoint, f File, topic string) (File, error) {
	source, err := from.storage.Open(ctx, f.Name())
	if err == nil {
		defer source.Close()
		f.Topic = topic
		err = s.putData(ctx, f.Name(), func(w io.Writer) error {
			_, err := io.Copy(w, source)
			return err
		})
	}
	if err != nil {
		return f, fmt.Errorf("savepoint %s: cannot copy %s from %s: %w", s.Location, f.Name(), from.Location, err)
	}
	return f, nil
}

// Remove removes a topic from a handover, with its offsets and the entries of its files.
func (m *Manifest) Remove(topic string) {
	delete(m.Inventory.Topics, topic)
	m.Topics = slices.DeleteFunc(m.Topics, func(t Topic) bool { return t.Name == topic })
	m.Offsets = slices.DeleteFunc(m.Offsets, func(o Offset) bool { return o.Topic == topic })
	m.Files = slices.DeleteFunc(m.Files, func(f File) bool { return f.Topic == topic })
	m.Handover.InPlace = slices.DeleteFunc(slices.Clone(m.Handover.InPlace), func(name string) bool { return name == topic })
}
