package bind

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// metadataKinds has the result of each function that reads a record's metadata.
var metadataKinds = map[string]value.Kind{
	plan.KafkaKey: value.Text, plan.KafkaHeader: value.Text, plan.KafkaTimestamp: value.TimestampTZ,
	plan.KafkaPartition: value.Int, plan.KafkaOffset: value.BigInt,
}

// generatedColumns binds the expressions in the definitions of a table's columns. All else about the table is bound already.
func (b *binder) generatedColumns(t *plan.Table, definitions []*ast.ColumnDef) error {
	s := &scope{binder: b, generating: t}
	for i, c := range t.Columns {
		s.relation.Columns = append(s.relation.Columns, expr.Column(i, c.Type))
		s.columns = append(s.columns, column{table: t.Owner.Name, name: c.Name, index: i})
	}
	for i, def := range definitions {
		for _, n := range def.Constraints {
			c := n.GetConstraint()
			if c.Contype != ast.ConstrType_CONSTR_GENERATED {
				continue
			}
			if found := find(c.RawExpr.ProtoReflect(), b.followsGrouping); len(found) > 0 {
				return b.fail(found[0], "a generated column sees only its own record; move aggregates, OVER and subqueries into a view")
			}
			e, err := s.bind(c.RawExpr)
			if err == nil {
				e, err = expr.Assign(e, t.Columns[i].Type)
			}
			if err != nil {
				return b.locate(c.RawExpr, err)
			}
			t.Generated = append(t.Generated, plan.Generated{At: b.positionOf(def), Column: i, Expr: e})
		}
	}
	return checkEventTime(t)
}

// checkEventTime applies the limit of stream.Topic.Timestamps, which sees only the value.
func checkEventTime(t *plan.Table) error {
	if !t.HasTimeInValue() {
		return nil
	}
	for _, g := range t.Generated {
		if read := t.MetadataOf(g); g.Column == t.TimeColumn && len(read) > 0 {
			return g.At.Errorf("the WATERMARK column cannot be computed from %s; make it exactly kafka_timestamp(), or use only other columns",
				read[0].Function)
		}
	}
	return nil
}

// metadata binds a call of one of metadataKinds.
func (s *scope) metadata(name string, args []*ast.Node) (*expr.Expr, error) {
	t, m := s.generating, plan.Metadata{Function: name}
	switch {
	case t == nil:
		return nil, fmt.Errorf("%s belongs in CREATE TABLE; add a column such as c %s GENERATED ALWAYS AS (...), and use that",
			name, metadataKinds[name])
	case t.Topic == "":
		return nil, fmt.Errorf("the program supplies the rows of %s, so they have no %s, which only a table with a topic has; "+
			"pass that data in a field of the Go values", t.Owner.Name, name)
	case name == plan.KafkaHeader:
		if len(args) != 1 || args[0].GetAConst().GetSval() == nil {
			return nil, errors.New("kafka_header takes one name in single quotes, as in kafka_header('trace-id')")
		}
		m.Header = args[0].GetAConst().GetSval().Sval
	case len(args) > 0:
		return nil, fmt.Errorf("%s takes no arguments; write %[1]s()", name)
	}
	if !slices.Contains(t.Metadata, m) {
		t.Metadata = append(t.Metadata, m)
	}
	return expr.Column(len(t.Columns)+slices.Index(t.Metadata, m), value.Type{Kind: metadataKinds[name]}), nil
}
