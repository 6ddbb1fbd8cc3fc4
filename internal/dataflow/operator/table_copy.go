package operator

import (
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A StoredRow is the content of one changelog record of a table.
type StoredRow struct {
	Value   *[]byte // nil if the row was deleted
	Time    int64
	Headers []kgo.RecordHeader
}

// A CopySource applies the changelog of a table in another application to the same table in a side run. The table's operator reports
// the changes like any others.
type CopySource struct {
	Table int32
	// Parse reports false for a record that holds no row of the table.
	Parse func(rec *kgo.Record) (StoredRow, bool, error)

	target editTarget
}

// TimeOf implements flow.Source.
func (*CopySource) TimeOf(rec *kgo.Record) int64 { return rec.Timestamp.UnixMilli() }

// Read implements flow.Source. A changelog is not in event-time order, so its records never advance the watermark.
func (s *CopySource) Read(c *flow.Context, rec *kgo.Record) (int64, bool) {
	row, isRow, err := s.Parse(rec)
	if begin(c, rec, row.Time); isRow && err == nil {
		err = s.apply(c, rec.Key, row)
	}
	if c.Source = rec; err != nil {
		c.Reject(stopPolicy, s.Table, flow.Undecodable, err, 1)
	}
	return math.MinInt64, true
}

func (s *CopySource) apply(c *flow.Context, key []byte, row StoredRow) error {
	if s.target == nil {
		s.target = findEditTarget(c.Env, s.Table)
	}
	// Without a source record, no dead letter can be redriven into the changelog.
	c.Source, c.RawKey, c.Operator, c.Headers = nil, key, s.Table, flow.WithoutMarks(row.Headers)
	c.CheckCopiedMarks(int(s.Table), row.Headers)
	if row.Value == nil {
		if current, _, err := s.target.currentRow(c, key); current == nil || err != nil { // compaction has removed the row
			return err
		}
	}
	return s.target.replaceRow(c, key, row.Value)
}
