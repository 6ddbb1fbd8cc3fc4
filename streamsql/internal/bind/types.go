package bind

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

var (
	intervalType = value.Type{Kind: value.Interval}
	bigintType   = value.Type{Kind: value.BigInt}
	trueConstant = expr.Const(value.NewBool(true), value.Type{Kind: value.Bool})
)

var kinds = map[string]value.Kind{
	"bool": value.Bool, "int4": value.Int, "int8": value.BigInt, "float8": value.Double, "numeric": value.Numeric,
	"text": value.Text, "varchar": value.Text, "date": value.Date, "timestamp": value.Timestamp, "timestamptz": value.TimestampTZ,
	"interval": value.Interval, "jsonb": value.JSONB,
}

var replacementTypes = map[string]string{
	"int2": "int", "float4": "double precision", "double": "double precision", "json": "jsonb", "serial": "int", "bigserial": "bigint",
	"bpchar": "text", "string": "text", "uuid": "text", "bytea": "text", "time": "interval or text",
}

const (
	allTypes     = "boolean, int, bigint, double precision, numeric, text, date, timestamp, timestamptz, interval or jsonb"
	maxPrecision = 1000
)

// columnAliases has further names for the types of a table's columns, with the range of their modifier, if they take one. They neither
// limit nor round values. Casts do not accept them, because their results would differ from PostgreSQL's.
var columnAliases = map[string]struct {
	kind        value.Kind
	least, most int32
}{
	"int2": {kind: value.Int}, "float4": {kind: value.Double}, "uuid": {kind: value.Text}, "json": {kind: value.JSONB},
	"varchar": {value.Text, 1, 10 << 20}, "timestamp": {value.Timestamp, 0, 6}, "timestamptz": {value.TimestampTZ, 0, 6},
}

func (b *binder) columnType(n *ast.TypeName) (value.Type, error) {
	name := builtinName(n.Names)
	alias, ok := columnAliases[name]
	t := value.Type{Kind: alias.kind}
	switch {
	case !ok || len(n.ArrayBounds) > 0:
		return b.typeOf(n)
	case len(n.Typmods) == 0:
		return t, nil
	case alias.most == 0:
		return t, b.fail(n, "type %s has no length or precision; remove it", name)
	}
	if m := n.Typmods[0].GetAConst().GetIval(); len(n.Typmods) > 1 || m == nil || m.Ival < alias.least || m.Ival > alias.most {
		return t, b.fail(n, "use %s(n) with n from %d to %d, or plain %s", name, alias.least, alias.most, t)
	}
	return t, nil
}

func (b *binder) typeOf(n *ast.TypeName) (value.Type, error) {
	if len(n.ArrayBounds) > 0 {
		return value.Type{}, b.locate(n, errArrays)
	}
	return b.elementType(n)
}

// elementType is typeOf without the brackets of an array.
func (b *binder) elementType(n *ast.TypeName) (value.Type, error) {
	name := builtinName(n.Names)
	kind, ok := kinds[name]
	t := value.Type{Kind: kind}
	switch {
	case !ok:
		return t, b.fail(n, "type %s is not supported; use %s", name, cmp.Or(replacementTypes[name], allTypes))
	case len(n.Typmods) == 0:
		return t, nil
	case kind != value.Numeric:
		return t, b.fail(n, "only numeric has a length or precision; use plain %s", t)
	}
	limits := []int{0, 0}
	for i, limit := range n.Typmods {
		if ok = ok && i < len(limits) && limit.GetAConst().GetIval() != nil; ok {
			limits[i] = int(limit.GetAConst().GetIval().Ival)
		}
	}
	t.Precision, t.Scale = limits[0], limits[1]
	if !ok || t.Precision < 1 || t.Precision > maxPrecision || t.Scale < 0 || t.Scale > t.Precision {
		return t, b.fail(n, "use numeric(precision, scale) with a precision from 1 to %d, and a scale from 0 to the precision", maxPrecision)
	}
	return t, nil
}

// intervalUnits maps the parser's field masks to the units of INTERVAL '5' SECOND.
var intervalUnits = map[int32]string{
	1 << 1: "months", 1 << 2: "years", 1 << 3: "days", 1 << 10: "hours", 1 << 11: "minutes", 1 << 12: "seconds",
}

var wholeNumber = regexp.MustCompile(`^[+-]?\d+$`)

func (s *scope) cast(n *ast.TypeCast) (*expr.Expr, error) {
	if mods := n.TypeName.Typmods; builtinName(n.TypeName.Names) == "interval" && len(mods) > 0 && len(n.TypeName.ArrayBounds) == 0 {
		number, unit := n.Arg.GetAConst().GetSval().GetSval(), intervalUnits[mods[0].GetAConst().GetIval().GetIval()]
		if len(mods) > 1 || unit == "" || !wholeNumber.MatchString(number) {
			return nil, s.fail(n, "a unit after an interval needs a whole number; put the units into the text, as in INTERVAL '1.5 hours'")
		}
		return expr.Cast(expr.Literal(number+" "+unit), intervalType)
	}
	t, err := s.typeOf(n.TypeName)
	if err != nil {
		return nil, err
	}
	return s.castTo(t, n.Arg)
}

func (s *scope) castTo(t value.Type, n *ast.Node) (*expr.Expr, error) {
	e, err := s.bind(n)
	if err != nil {
		return nil, err
	}
	if e.Type == t && t.Kind == value.Text {
		return e.Marked(expr.CastToText), nil
	}
	return expr.Cast(e, t)
}

// collate binds COLLATE "C". Every text of a job has that collation, so the clause only tells the start that the query means it.
func (s *scope) collate(n *ast.CollateClause) (*expr.Expr, error) {
	if builtinName(n.Collname) != "C" {
		return nil, errors.New(`the only collation is "C", in double quotes, which sorts by bytes; compare lower(x) to ignore case`)
	}
	e, err := s.bind(n.Arg)
	if err == nil {
		e, err = typed(e)
	}
	if err != nil {
		return nil, err
	}
	if e.Type.Kind != value.Text {
		return nil, fmt.Errorf("type %s has no collation; put COLLATE after a text", e.Type)
	}
	return e.Marked(expr.CollatedC), nil
}

// typed gives NULL and string literals the type text, where nothing else determines one.
func typed(e *expr.Expr) (*expr.Expr, error) {
	if e.Type.Kind != value.Unknown {
		return e, nil
	}
	return expr.Cast(e, value.Type{Kind: value.Text})
}

func typedAll(exprs []*expr.Expr) ([]*expr.Expr, error) { return tryEach(exprs, typed) }

// comparableAll is like typedAll, for values by which rows are grouped or sorted.
func comparableAll(exprs []*expr.Expr) ([]*expr.Expr, error) {
	return tryEach(exprs, func(e *expr.Expr) (*expr.Expr, error) {
		if e.Type.Kind == value.JSONB {
			return nil, errors.New("rows cannot be grouped or sorted by jsonb; extract text with ->>")
		}
		return typed(e)
	})
}

// tryEach maps a list, up to the first error.
func tryEach[T, U any](list []T, f func(T) (U, error)) (out []U, err error) {
	out = make([]U, len(list))
	for i, v := range list {
		if out[i], err = f(v); err != nil {
			return nil, err
		}
	}
	return out, nil
}
