package expr

import (
	"fmt"
	"math"
	"regexp"
	"strconv"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// category returns the preferred kind among those with implicit casts to each other, and the rank of k. Implicit casts raise the rank.
func category(k value.Kind) (preferred value.Kind, rank int) {
	switch k {
	case value.Int:
		return value.Double, -3
	case value.BigInt:
		return value.Double, -2
	case value.Numeric:
		return value.Double, -1
	case value.Date:
		return value.TimestampTZ, -2
	case value.Timestamp:
		return value.TimestampTZ, -1
	}
	return k, 0
}

func preferred(k value.Kind) value.Kind {
	p, _ := category(k)
	return p
}

func isImplicit(from, to value.Kind) bool {
	fromCategory, fromRank := category(from)
	toCategory, toRank := category(to)
	return from == value.Unknown || fromCategory == toCategory && fromRank <= toRank
}

func isInteger(k value.Kind) bool { return k == value.Int || k == value.BigInt }

// namesInstant matches the valid timestamps that have a zone after their time of day, or are a word such as infinity.
var namesInstant = regexp.MustCompile(`(?i):[\d.]+\s*([+-]|z|utc|gmt)|^\D*$`)

// Cast converts e explicitly. It returns e if that has the type already.
func Cast(e *Expr, t value.Type) (*Expr, error) {
	switch {
	case e.Type == t:
		return e, nil
	case t.Precision < 0 || max(t.Precision, t.Scale, -t.Scale) > 1000:
		return nil, fmt.Errorf("type %s is invalid: the precision must be from 1 to 1000, and the scale from -1000 to 1000", t)
	case e.Type.Kind == value.Unknown && e.isNull():
		return Const(null, t), nil
	case e.Type.Kind == value.Unknown && e.Op == OpConst:
		v, err := value.Parse(t, e.Value.Text())
		if err != nil {
			return nil, err
		}
		c := Const(v, t)
		if t.Kind == value.TimestampTZ && !namesInstant.MatchString(e.Value.Text()) {
			c.zoneUse = ZoneOffset
		}
		return c, nil
	}
	convert := conversion(e.Type.Kind, t)
	if convert == nil {
		return nil, fmt.Errorf("cannot cast type %s to %s", e.Type, t)
	}
	return Expr{Type: t, Op: OpCast, code: unary(convert), strict: true}.withArgs(e).folded(), nil
}

// Assign converts e for a column of type t, if PostgreSQL does that without an explicit cast.
func Assign(e *Expr, t value.Type) (*Expr, error) {
	if from := e.Type.Kind; from != value.Unknown && t.Kind != value.Text && preferred(from) != preferred(t.Kind) {
		return nil, fmt.Errorf("the column is of type %s, but its expression is of type %s; add a cast, or change the column's type", t, e.Type)
	}
	return Cast(e, t)
}

// coerce is Cast, except that a numeric keeps its precision and scale.
func coerce(e *Expr, kind value.Kind) (*Expr, error) {
	if e.Type.Kind == kind {
		return e, nil
	}
	return Cast(e, typeOf(kind))
}

func mapExprs(es []*Expr, f func(i int, e *Expr) (*Expr, error)) (out []*Expr, err error) {
	out = make([]*Expr, len(es))
	for i, e := range es {
		if out[i], err = f(i, e); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func commonKind(es []*Expr) (value.Kind, error) {
	common := value.Unknown
	for _, e := range es {
		if isImplicit(common, e.Type.Kind) {
			common = e.Type.Kind
		} else if !isImplicit(e.Type.Kind, common) {
			return 0, fmt.Errorf("types %s and %s cannot be matched; add a cast", common, e.Type.Kind)
		}
	}
	if common == value.Unknown {
		return value.Text, nil
	}
	return common, nil
}

// Unify converts the expressions to their common type, as for UNION. Untyped literals alone become text.
func Unify(es ...*Expr) ([]*Expr, error) {
	kind, err := commonKind(es)
	if err != nil || len(es) == 0 {
		return nil, err
	}
	common := es[0].Type
	for _, e := range es {
		if e.Type != common || e.Type.Kind != kind {
			common = typeOf(kind)
		}
	}
	return mapExprs(es, func(_ int, e *Expr) (*Expr, error) { return Cast(e, common) })
}

// Condition checks that e is a boolean, or converts an untyped literal to one.
func Condition(e *Expr) (*Expr, error) {
	if !isImplicit(e.Type.Kind, value.Bool) {
		return nil, fmt.Errorf("a condition must be of type boolean, not %s; write a comparison", e.Type)
	}
	return coerce(e, value.Bool)
}

// conversion returns nil if there is no such cast.
func conversion(from value.Kind, to value.Type) unaryFunc {
	switch {
	case from == value.Text || from == value.Unknown:
		return func(v value.Value) (value.Value, error) { return value.Parse(to, v.Text()) }
	case to.Kind == value.Text:
		return func(v value.Value) (value.Value, error) { return value.NewText(v.String()), nil }
	case preferred(from) == value.Double && preferred(to.Kind) == value.Double, from == value.Bool && to.Kind == value.Int:
		return numberConversion(from, to)
	case preferred(from) == value.TimestampTZ && preferred(to.Kind) == value.TimestampTZ:
		return func(v value.Value) (value.Value, error) { return value.NewTimestamp(to.Kind, v.Micros()), nil }
	case from == value.Int && to.Kind == value.Bool:
		return func(v value.Value) (value.Value, error) { return value.NewBool(v.Int() != 0), nil }
	case from == value.JSONB && (to.Kind == value.Bool || preferred(to.Kind) == value.Double):
		return jsonbConversion(to)
	}
	return nil
}

func numberConversion(from value.Kind, to value.Type) unaryFunc {
	switch {
	case from == value.Numeric && to.Kind == value.Numeric:
		return func(v value.Value) (value.Value, error) { return value.FitNumeric(v, to) }
	case from == value.Numeric && to.Kind == value.Double:
		return value.NumericToDouble
	case from == value.Numeric:
		return func(v value.Value) (value.Value, error) { return value.NumericToInt(v, to.Kind) }
	case from == value.Double && to.Kind == value.Numeric:
		return func(v value.Value) (value.Value, error) {
			return value.Parse(to, strconv.FormatFloat(v.Float(), 'g', 15, 64))
		}
	case from == value.Double:
		return func(v value.Value) (value.Value, error) {
			n, ok := roundToInt(v.Float())
			return integer(to.Kind, n, ok)
		}
	case to.Kind == value.Numeric:
		return func(v value.Value) (value.Value, error) { return value.FitNumeric(value.NewNumeric(v.Int(), 0), to) }
	case to.Kind == value.Double:
		return func(v value.Value) (value.Value, error) { return value.NewDouble(float64(v.Int())), nil }
	}
	return func(v value.Value) (value.Value, error) { return value.CheckedInt(to.Kind, v.Int()) }
}

func roundToInt(f float64) (int64, bool) {
	return int64(math.RoundToEven(f)), f >= -(1<<63) && f < 1<<63
}

func jsonbConversion(to value.Type) unaryFunc {
	fromNumeric := numberConversion(value.Numeric, to)
	return func(v value.Value) (value.Value, error) {
		if to.Kind != value.Bool {
			if n, err := value.Parse(typeOf(value.Numeric), v.Text()); err == nil {
				return fromNumeric(n)
			}
		} else if v.Text() == "true" || v.Text() == "false" {
			return value.Parse(to, v.Text())
		}
		return null, fmt.Errorf("cannot cast jsonb %.64s to type %s; cast the result of ->> instead", v.Text(), to)
	}
}
