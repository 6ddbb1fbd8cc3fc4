package topogen

import (
	"iter"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// globalReader is a JoinGlobal or LeftJoinGlobal, written as a processor.
type globalReader struct {
	node node
	rows *state.Global[string, int64]
}

func joinInProcessor(n node, s records, table stream.GlobalTable[string, int64]) records {
	return s.Process(n.name, func(op *stream.Operator) globalReader { return globalReader{n, op.Global(table)} })
}

// Process implements stream.Processor.
func (p globalReader) Process(ctx *stream.Context[int64], r record) error {
	if r.Deleted {
		return nil
	}
	if row := p.find(keyOf(p.node)(r.Value)); row != nil || p.node.keeps(batch.KeepLeft) {
		ctx.Emit(leftOuter(r.Value, row))
	}
	return nil
}

// find returns the row of a key, or nil. The node's form selects the method that reads it.
func (p globalReader) find(key string) *int64 {
	var candidates iter.Seq2[string, int64]
	switch {
	case p.node.is(0, 4):
		if row, ok := p.rows.Get(key); ok {
			return &row
		}
		return nil
	case p.node.is(1, 4):
		candidates = p.rows.All()
	case p.node.is(2, 4):
		candidates = p.rows.Range().From(key).All()
	default:
		candidates = p.rows.Range().Prefix(key).Backward().All()
	}
	for k, row := range candidates {
		if k == key {
			return &row
		}
	}
	return nil
}
