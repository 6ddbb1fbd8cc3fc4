package savepoint

import (
	"context"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// Facts describes the saved data for releasecheck.Compare. Changelogs that a handover leaves in place count as having rows.
func (s *Savepoint) Facts(ctx context.Context) (releasecheck.Facts, error) {
	m := s.Manifest
	facts := releasecheck.Facts{
		App: m.App, Savepoint: true,
		Partitions: map[string]int32{}, Bytes: map[string]int64{}, Empty: map[string]bool{}, Unprocessed: map[string]bool{},
	}
	if m.Handover != nil {
		facts.InPlace = m.Handover.InPlace
	}
	for _, t := range m.Topics {
		hasData := m.IsInPlace(t.Name)
		for _, f := range m.FilesOf(t.Name) {
			found := f.Records > 0
			if found && t.Role == inventory.Repartition {
				var err error
				if found, err = s.HasDataRecords(ctx, f); err != nil {
					return facts, err
				}
			}
			facts.Bytes[t.Name] += f.RawBytes
			hasData = hasData || found
		}
		facts.Partitions[t.Name], facts.Empty[t.Name] = t.Partitions(), !hasData
		facts.Unprocessed[t.Name] = hasData && t.Role != inventory.Changelog
	}
	for _, o := range m.Offsets {
		meta, _ := o.Meta() // without metadata, it says nothing about event time
		facts.Positions = append(facts.Positions, checkpoint.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, Meta: meta})
	}
	return facts, nil
}

// HasDataRecords reports whether a file of a repartition topic holds more than watermark records.
func (s *Savepoint) HasDataRecords(ctx context.Context, f File) (found bool, _ error) {
	err := s.Read(ctx, f, func(rec Record) error {
		found = found || !flow.IsWatermarkRecord(rec.Headers)
		return nil
	})
	return found, err
}
