package bind

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

const defaultHistory = 24 * time.Hour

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
	var rest []*ast.Node // constraints and the watermark, which may precede their columns
	for _, n := range s.TableElts {
		def := n.GetColumnDef()
		if _, isWatermark := b.watermarks[def.GetLocation()]; def == nil || isWatermark {
			rest = append(rest, n)
		} else if err := b.column(r, def); err != nil {
			return err
		}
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
	t.Complete()
	b.catalog[owner.Name] = r
	r.relation, err = b.add(t)
	return err
}

func (b *binder) column(r *result, def *ast.ColumnDef) error {
	if slices.Contains(r.names, def.Colname) {
		return b.fail(def, "column %s is declared twice; remove one", def.Colname)
	}
	t, err := b.typeOf(def.TypeName)
	if err != nil {
		return err
	}
	r.names = append(r.names, def.Colname)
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

func (b *binder) tableOptions(t *plan.Table, options []*ast.Node) error {
	err := b.applyOptions(options, setters{
		"topic": topicOption(&t.Topic), "idle": durationOption(&t.Idle), "max_ahead": durationOption(&t.MaxAhead),
		"history": durationOption(&t.History),
	})
	name := t.Owner.Name
	switch isInput := slices.Contains(b.env.Inputs, name); {
	case err != nil:
		return err
	case isInput && (t.Topic != "" || t.Delay+t.Idle+t.MaxAhead > 0):
		return t.At.Errorf("the program supplies the rows and the watermark of %s; remove its topic, idle, max_ahead and watermark delay", name)
	case !isInput && t.Topic == "":
		return t.At.Errorf("table %s needs a topic to read; add WITH (topic = '%[1]s')", name)
	case t.TimeColumn < 0 && t.Idle+t.MaxAhead+t.History > 0:
		return t.At.Errorf("idle, max_ahead and history apply to event time; remove them, or give table %s a WATERMARK", name)
	case t.PrimaryKey == nil && t.History > 0:
		return t.At.Errorf("history applies to the versions of a row; remove it, or give table %s a PRIMARY KEY", name)
	}
	t.History = cmp.Or(t.History, defaultHistory)
	return b.claimTopic(t.Topic)
}

// claimTopic rejects a second use of a topic. Two views would overwrite each other's keys, and two tables would share one watermark.
// Statements can share only their dead-letter topic: a table would read its own failures again, and a view would mix them with its rows.
func (b *binder) claimTopic(topic string) error {
	deadLetters := b.owner.Policy.DeadLetters
	mixed := func(topic, rowsOf, failuresOf string) error {
		return b.owner.At.Errorf("topic %s would hold both the rows of %s and the dead letters of %s; choose another for dead_letters",
			topic, rowsOf, failuresOf)
	}
	if topic != "" && topic == deadLetters {
		return mixed(topic, b.owner.Name, b.owner.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(b.catalog)) {
		switch other, otherTopic := b.catalog[name].declaration(); {
		case topic != "" && topic == otherTopic:
			return b.owner.At.Errorf("topic %s already belongs to %s; select from that, combine views with UNION ALL, or use another topic",
				topic, name)
		case topic != "" && topic == other.Policy.DeadLetters:
			return mixed(topic, b.owner.Name, name)
		case otherTopic != "" && otherTopic == deadLetters:
			return mixed(otherTopic, name, b.owner.Name)
		}
	}
	return nil
}
