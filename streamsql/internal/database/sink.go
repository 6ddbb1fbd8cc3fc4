package database

import (
	"context"
	"sync"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/operator"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

type (
	jsonRecord = stream.Record[string, operator.JSON]
	textRecord = stream.Record[string, tablehooks.Row]
)

type textSink interface {
	stream.Database[string, tablehooks.Row]
	tablehooks.Replacer[stream.Claim, textRecord]
	tablehooks.LossFinder
	CheckRows(context.Context, tablehooks.Writer) error
}

// A sink writes the records of a view to its table.
type sink struct {
	open     func() (textSink, error)
	traits   tablehooks.Traits
	decoder  *value.Decoder
	width    int
	literals columnLiterals
	key      []int // nil if rows are only inserted
	keyTypes []value.Type
}

// NewSink returns the sink of a view that has a Target.
func NewSink(pool *Pool, v *plan.View, serial bool) stream.Database[string, operator.JSON] {
	s := &sink{decoder: value.NewDecoder(v.Columns), width: len(v.Columns), literals: columnLiterals{view: v}}
	s.traits = tablehooks.Traits{HoldsTable: v.HasTable(), WholeCommits: serial, CheckRows: s.checkRows, Losses: s}
	table := tablehooks.Table{Schema: v.Target.Schema, Name: v.Target.Name, HoldsTable: v.HasTable()}
	for _, c := range v.Columns {
		table.Columns = append(table.Columns, tablehooks.Column{Name: c.Name, Type: c.Type.String(), Fits: writableTo(c.Type.Kind)})
	}
	if v.Delivery != plan.Appended {
		s.key = v.Key
	}
	for _, i := range s.key {
		table.Key, s.keyTypes = append(table.Key, v.Columns[i].Name), append(s.keyTypes, v.Columns[i].Type)
	}
	s.open = sync.OnceValues(func() (textSink, error) {
		db, err := pool.open()
		if err != nil {
			return nil, err
		}
		return tablehooks.PostgresSink(db, table).(textSink), nil
	})
	return s
}

func (s *sink) Traits() tablehooks.Traits { return s.traits }

func (s *sink) Check(ctx context.Context) error {
	table, err := s.open()
	if err != nil {
		return err
	}
	return table.Check(ctx)
}

func (s *sink) checkRows(ctx context.Context, w tablehooks.Writer) error {
	return s.opened().CheckRows(ctx, w)
}

func (s *sink) FindLoss(ctx context.Context, log string) (tablehooks.Loss, error) {
	return s.opened().FindLoss(ctx, log)
}

func (s *sink) Claim(ctx context.Context, log stream.Log) (stream.Claim, error) {
	table, err := s.open()
	if err != nil {
		return stream.Claim{}, err
	}
	return table.Claim(ctx, log)
}

// opened returns the table, which a successful Check or Claim has opened.
func (s *sink) opened() textSink {
	table, _ := s.open()
	return table
}

func (s *sink) Apply(ctx context.Context, claim stream.Claim, records []jsonRecord, position int64) error {
	texts, err := s.asText(ctx, records)
	if err != nil {
		return err
	}
	return s.opened().Apply(ctx, claim, texts, position)
}

func (s *sink) Replace(ctx context.Context, claim stream.Claim, r tablehooks.Replacement[jsonRecord]) error {
	asText := func(records []jsonRecord) ([]textRecord, error) { return s.asText(ctx, records) }
	return s.opened().Replace(ctx, claim, tablehooks.Convert(r, asText))
}

func (s *sink) asText(ctx context.Context, records []jsonRecord) ([]textRecord, error) {
	literals, err := s.literals.get(ctx)
	if err != nil {
		return nil, err
	}
	texts := make([]textRecord, len(records))
	for i, r := range records {
		row, err := s.rowOf(r)
		if err != nil {
			return nil, stream.Permanent(err)
		}
		texts[i] = textRecord{Value: make(tablehooks.Row, len(row)), Deleted: r.Deleted}
		for column, v := range row {
			switch {
			case v.IsNull():
			case literals[column] != nil:
				texts[i].Value[column] = literals[column](v.Text())
			default:
				texts[i].Value[column] = v.String()
			}
		}
	}
	return texts, nil
}

// rowOf takes the key columns that the value lacks from the record key. A tombstone lacks all, and an older row one that was renamed.
func (s *sink) rowOf(r jsonRecord) (row value.Row, err error) {
	if r.Deleted {
		row = make(value.Row, s.width)
	} else if row, err = s.decoder.Decode([]byte(r.Value)); err != nil {
		return nil, err
	}
	var key value.Row
	for i, column := range s.key {
		if !row[column].IsNull() {
			continue
		}
		if key == nil {
			if key, err = value.ParseKey(r.Key, s.keyTypes); err != nil {
				return nil, err
			}
		}
		row[column] = key[i]
	}
	return row, nil
}
