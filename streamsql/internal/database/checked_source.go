package database

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

const (
	recheckTimeout = 30 * time.Second
	// watchInterval is the shortest time between two queries for the catalog's version.
	watchInterval = time.Second
)

// A checkedSource repeats the checks of the job's start when the catalog changes, and fails instead of returning rows until they pass.
// It also fails for values to which a migration has given more digits than their declaration keeps.
type checkedSource struct {
	stream.Source
	stream.LagReporter
	tables   []*plan.Table
	check    func(context.Context) error
	mismatch error // the result of the last check

	catalog   catalogWatch
	version   string // of the catalog, before the last check
	watchedAt time.Time

	roundings []*roundingCheck
}

func (s *checkedSource) Open(ctx context.Context, position []byte) error {
	// The check comes first, because it has the statements that also remove many errors of the source.
	if err := s.recheckIfChanged(ctx); err != nil {
		return err
	}
	return s.Source.Open(ctx, position)
}

func (s *checkedSource) Close() error {
	s.catalog.close()
	return s.Source.Close()
}

// Next lets the catalog decide, because a change from before a column was added lacks it too.
func (s *checkedSource) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	records, position, err := s.Source.Next(ctx)
	isIncomplete := func(t *plan.Table) bool { return lastRowLacksColumn(records, t) }
	if err == nil && slices.ContainsFunc(s.tables, isIncomplete) && s.recheck(ctx) != nil {
		return nil, nil, s.mismatch
	}
	if err == nil && time.Since(s.watchedAt) >= watchInterval {
		if err := s.recheckIfChanged(ctx); err != nil {
			return nil, nil, err
		}
	}
	for _, r := range s.roundings {
		if err := s.checkRounding(ctx, r, records); err != nil {
			return nil, nil, err
		}
	}
	return records, position, err
}

func (s *checkedSource) checkRounding(ctx context.Context, r *roundingCheck, records []*kgo.Record) error {
	t, columns := r.table, r.find(records)
	if len(columns) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	actual, err := describeTable(ctx, t.Captured)
	if err != nil {
		return err
	}
	for _, i := range columns {
		column := actual.column(t.Columns[i])
		// Without a doubt, the value is from before a migration, which has rounded it too.
		if d := roundingDoubt(t.Columns[i].Type, column); d != nil {
			return d.errorAt(t.At, t.Owner.Name+" reads", t, column)
		}
	}
	return nil
}

func (s *checkedSource) recheckIfChanged(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	version, err := s.catalog.version(limited)
	if err != nil {
		return err
	}
	s.watchedAt = time.Now()
	if version == s.version && s.mismatch == nil {
		return nil
	}
	s.version = version
	return s.recheck(ctx)
}

func (s *checkedSource) recheck(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	s.mismatch = s.check(ctx)
	return s.mismatch
}

func lastRowLacksColumn(records []*kgo.Record, t *plan.Table) bool {
	for _, r := range slices.Backward(records) {
		if r.Topic != t.Topic || r.Value == nil {
			continue
		}
		var fields map[string]json.RawMessage
		_ = json.Unmarshal(r.Value, &fields) // then all columns are missing
		var row sourceTable
		for name := range fields {
			row.columns = append(row.columns, sourceColumn{Name: name})
		}
		return slices.ContainsFunc(t.Columns, func(c value.Column) bool { return !c.Generated && row.column(c).Name == "" })
	}
	return false
}
