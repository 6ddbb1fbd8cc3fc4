package operator

import "github.com/weirstream/weir/internal/dataflow/flow"

// A bypass decides when a foldBuffer costs more than it saves: when few keys repeat within a commit, or when accumulators are larger than
// the records that they replace. It judges by a trial, which it repeats, because the load changes.
type bypass struct {
	trial
	chosen    flow.Combining
	remaining int64 // records until the next trial
}

// A trial holds the statistics of buffered records. The sizes are 0 if they are unknown.
type trial struct {
	records, rows int64
	rowBytes      int64 // of all rows, encoded

	samples, sampleBytes int64 // of some records, encoded
}

const (
	minTrialRecords = 512
	bypassPerTrial  = 16 // bypassed records for each one of the trial
	// recordOverhead is about what Kafka stores per repartitioned record, besides its key and value.
	recordOverhead = 16
)

// next returns the mode for the next record.
func (b *bypass) next() flow.Combining {
	if b.remaining == 0 {
		return flow.Buffered
	}
	b.remaining--
	return b.chosen
}

func (b *bypass) folded(records int64) { b.records, b.rows = b.records+records, b.rows+1 }

// decide ends the trial, if it is long enough.
func (b *bypass) decide() {
	t := b.trial
	if t.records < minTrialRecords {
		return
	}
	*b = bypass{}
	recordBytes, fewRepeat := t.sampleBytes/max(t.samples, 1), 10*t.rows > 7*t.records
	switch {
	case fewRepeat && t.rowBytes < t.rows*recordBytes:
		b.chosen, b.remaining = flow.Single, bypassPerTrial*t.records
	case fewRepeat, t.samples > 0 && t.rowBytes > t.records*recordBytes:
		b.chosen, b.remaining = flow.Off, bypassPerTrial*t.records
	}
}
