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

const recheckTimeout = 30 * time.Second

// A checkedSource fails instead of returning rows from which a migration has removed a declared column. Views would read it as NULL.
// It also fails for values to which a migration has given more digits than their declaration keeps.
type checkedSource struct {
	stream.Source
	stream.LagReporter
	tables   []*plan.Table
	check    func(context.Context) error
	warn     func(t *plan.Table, message string)
	mismatch error // the result of the last check

	roundings []*roundingCheck
	hasOpened bool
}

func (s *checkedSource) Open(ctx context.Context, position []byte) error {
	if !s.hasOpened {
		for _, r := range s.roundings {
			if err := r.acceptPresentRounding(ctx); err != nil {
				return err
			}
		}
		s.hasOpened = true
	}
	if err := s.Source.Open(ctx, position); err != nil || s.mismatch == nil {
		return err
	}
	return s.recheck(ctx)
}

// Next lets the catalog decide, because a change from before a column was added lacks it too.
func (s *checkedSource) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	records, position, err := s.Source.Next(ctx)
	isIncomplete := func(t *plan.Table) bool { return lastRowLacksColumn(records, t) }
	if err == nil && slices.ContainsFunc(s.tables, isIncomplete) && s.recheck(ctx) != nil {
		return nil, nil, s.mismatch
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
		d := roundingDoubt(t.Columns[i].Type, column)
		if d == nil { // the value is from before a migration, which has rounded it too
			continue
		}
		problem := d.errorAt(t.At, t.Owner.Name+" reads", t, column)
		if _, hasScale := column.scale(); hasScale {
			return problem
		}
		s.warn(t, problem.Error())
		r.accept(i)
	}
	return nil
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
