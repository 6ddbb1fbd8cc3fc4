package expr

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// String is Format with the columns $0, $1 and so on.
func (e *Expr) String() string {
	return e.Format(func(index int) string { return "$" + strconv.Itoa(index) })
}

// Format returns a text that differs for different expressions over the same columns. Signatures store it, so it must never change.
func (e *Expr) Format(column func(index int) string) string {
	f := formatter{column: column}
	f.expr(e)
	return f.String()
}

type formatter struct {
	strings.Builder
	column func(index int) string
}

func (f *formatter) expr(e *Expr) {
	switch {
	case e.external:
		f.list(strconv.Quote(e.Op)+"(", e.Args, ", ", ")::"+e.Type.String())
	case e.Op == OpColumn:
		f.WriteString(f.column(e.Index))
	case e.Op == OpConst:
		f.WriteString(formatConstant(e.Value, e.Type))
	case e.Op == OpCast:
		f.list("cast(", e.Args, "", " as "+e.Type.String()+")")
	case e.Op == "is null" || e.Op == "is true" || e.Op == "is false":
		f.list("(", e.Args, "", " "+e.Op+")")
	case len(e.Args) > 1 && (isOperator(e.Op) || e.Op == "and" || e.Op == "or" || e.Op == "is distinct from"):
		f.list("(", e.Args, " "+e.Op+" ", ")")
	default:
		f.list(e.Op+"(", e.Args, ", ", ")")
	}
}

func (f *formatter) list(before string, args []*Expr, between, after string) {
	f.WriteString(before)
	for i, arg := range args {
		if i > 0 {
			f.WriteString(between)
		}
		f.expr(arg)
	}
	f.WriteString(after)
}

func formatConstant(v value.Value, t value.Type) string {
	switch v.Kind() {
	case value.Bool, value.Int:
		return v.String()
	case value.Unknown, value.BigInt:
		return v.String() + "::" + t.String()
	}
	return "'" + strings.ReplaceAll(v.String(), "'", "''") + "'::" + t.String()
}
