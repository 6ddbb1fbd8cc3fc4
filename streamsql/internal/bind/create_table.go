package bind

import (
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

func (b *binder) createTable(s *ast.CreateStmt) error {
	owner, err := b.newOwner(s.Relation)
	if err != nil {
		return err
	}
	if s.Oncommit != ast.OnCommitAction_ONCOMMIT_NOOP {
		return b.errorf(b.at, "all state is durable; remove ON COMMIT")
	}
	b.owner = &owner
	t := &plan.Table{Common: plan.Common{At: owner.At, Owner: b.owner}, TimeColumn: -1}
	r := &result{table: t}
	var columns []*ast.ColumnDef
	var rest []*ast.Node // constraints and the watermark, which may precede their columns
	for _, n := range s.TableElts {
		def := n.GetColumnDef()
		if _, isWatermark := b.watermarks[def.GetLocation()]; def == nil || isWatermark {
			rest = append(rest, n)
			continue
		}
		if err := b.column(r, def); err != nil {
			return err
		}
		columns = append(columns, def)
	}
	for _, n := range rest {
		if c := n.GetConstraint(); c != nil {
			err = b.constraint(r, c, words(c.Keys))
		} else {
			err = b.watermark(r, n.GetColumnDef())
		}
		if err != nil {
			return err
		}
	}
	if err := b.tableOptions(t, s.Options); err != nil {
		return err
	}
	if err := b.generatedColumns(t, columns); err != nil {
		return err
	}
	t.Complete()
	b.catalog[owner.Name] = r
	r.relation, err = b.add(t)
	return err
}

func (b *binder) column(r *result, def *ast.ColumnDef) error {
	if slices.Contains(r.names, def.Colname) {
		return b.fail(def, "column %s is declared twice; remove one", def.Colname)
	}
	t, err := b.columnType(def.TypeName)
	if err != nil {
		return err
	}
	r.names = append(r.names, def.Colname)
	r.table.TimeUnits = append(r.table.TimeUnits, timeUnit(t, def.TypeName))
	r.table.Columns = append(r.table.Columns, value.Column{Name: def.Colname, Type: t, Quoted: b.text[def.Location] == '"'})
	for _, c := range def.Constraints {
		if err := b.constraint(r, c.GetConstraint(), []string{def.Colname}); err != nil {
			return err
		}
	}
	return nil
}

func (b *binder) constraint(r *result, c *ast.Constraint, names []string) error {
	primary := c.Contype == ast.ConstrType_CONSTR_PRIMARY
	switch {
	case c.Contype == ast.ConstrType_CONSTR_NULL:
		return nil
	case c.Contype == ast.ConstrType_CONSTR_GENERATED:
		column := &r.table.Columns[slices.Index(r.names, names[0])]
		if column.Generated {
			return b.fail(c, "column %s has two expressions; remove one", column.Name)
		}
		column.Generated = true
		return nil
	case c.Contype == ast.ConstrType_CONSTR_IDENTITY:
		return b.fail(c, "identity columns are not supported; generate columns from kafka_partition() and kafka_offset()")
	case primary && r.table.PrimaryKey != nil:
		return b.fail(c, "a table has one primary key; list its columns in PRIMARY KEY (a, b)")
	case !primary && c.Contype != ast.ConstrType_CONSTR_NOTNULL:
		return b.fail(c, "the only constraints are PRIMARY KEY and NOT NULL; check rows with WHERE, and give defaults with coalesce")
	}
	columns, err := columnIndexes(r.names, names)
	for _, i := range columns {
		r.table.Columns[i].NotNull = true
	}
	if primary {
		r.table.PrimaryKey = columns
	}
	return b.locate(c, err)
}

// watermark binds a WATERMARK clause, which the scanner has turned into a column with a default.
func (b *binder) watermark(r *result, def *ast.ColumnDef) error {
	t, name := r.table, b.watermarks[def.Location]
	delete(b.watermarks, def.Location)
	if t.TimeColumn >= 0 {
		return b.fail(def, "a table has one watermark; remove the other")
	}
	if t.TimeColumn = slices.Index(r.names, name); t.TimeColumn < 0 || !plan.IsTimestamp(t.Columns[t.TimeColumn].Type) {
		return b.fail(def, "the table has no timestamp column %s; declare it as timestamptz or timestamp", name)
	}
	t.Columns[t.TimeColumn].NotNull = true
	column, err := def.Constraints[0].GetConstraint().RawExpr, error(nil)
	if difference := column.GetAExpr(); builtinName(difference.GetName()) == "-" {
		column = difference.Lexpr
		t.Delay, err = b.constantDuration(difference.Rexpr, 0)
	}
	if len(def.Constraints) > 1 || !slices.Equal(words(column.GetColumnRef().GetFields()), []string{name}) {
		return b.fail(def, "a watermark is its column minus a delay, as in WATERMARK FOR %s AS %[1]s - INTERVAL '5 seconds'", name)
	}
	return err
}

// constant evaluates an expression without columns, and converts it to t.
func (b *binder) constant(n *ast.Node, t value.Type) (value.Value, error) {
	e, err := (&scope{binder: b}).bindIn(constantClause, n)
	if err == nil {
		e, err = expr.Cast(e, t)
	}
	if err != nil {
		return value.Value{}, b.locate(n, err)
	}
	v, err := expr.Compile(e)(nil)
	return v, b.locate(n, err)
}

func (b *binder) constantDuration(n *ast.Node, least time.Duration) (time.Duration, error) {
	v, err := b.constant(n, intervalType)
	if err != nil {
		return 0, err
	}
	d, err := duration(v, least)
	return d, b.locate(n, err)
}
