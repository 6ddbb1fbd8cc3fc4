package rows

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// CopyReader returns the reader with which a side run copies a table from its changelog.
func CopyReader(table *graph.Node) *graph.Reader {
	parse := func(rec *kgo.Record) (operator.StoredRow, bool, error) {
		k, err := parseKey(table, rec.Key)
		if err != nil || k.auxiliary || rec.Value == nil {
			return operator.StoredRow{Time: rec.Timestamp.UnixMilli()}, !k.auxiliary, err
		}
		r, err := parseRow(rec.Value)
		row := operator.StoredRow{Value: &r.payload, Time: r.time}
		if r.headers != nil {
			r.headers = bytes.Clone(r.headers) // the table keeps them
			row.Headers = r.recordHeaders()
		}
		return row, true, err
	}
	return &graph.Reader{Open: func(t *flow.Env) (flow.Source, error) {
		return &operator.CopySource{Table: int32(table.ID), Parse: parse}, table.OpenTable(t)
	}}
}

// IsRowKey reports whether a key in the changelog of a table is that of one of its rows.
func IsRowKey(table *graph.Node, key []byte) bool {
	k, err := parseKey(table, key)
	return err == nil && !k.auxiliary
}
