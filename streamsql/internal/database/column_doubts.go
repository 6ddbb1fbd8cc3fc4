package database

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A doubt says why a use of a column can have another result than in the database.
type doubt struct {
	cause, remedy string
	applies       string // a query for whether the doubt holds, if the catalog does not tell; it may read the constants as $1
	constants     []string
}

type operation uint8

const (
	function  operation = iota
	passingOn           // or only a test for NULL
	equality
	order
)

var operations = map[string]operation{
	plan.Selected: passingOn, "is null": passingOn, "count": passingOn, "case": passingOn, "coalesce": passingOn, "not in": passingOn,
	plan.Grouped: equality, "=": equality, "<>": equality, "in": equality, "is distinct from": equality, "nullif": equality,
	plan.Sorted: order, "<": order, "<=": order, ">": order, ">=": order, "min": order, "max": order, "greatest": order, "least": order,
}

// A columnUse is a use together with the catalog's entries.
type columnUse struct {
	plan.Use
	column sourceColumn
	kind   value.Kind     // as declared
	peers  []sourceColumn // those in the same database
}

// doubts returns the reasons why the result may not be that of the database. Some are nil.
func (u columnUse) doubts() []*doubt {
	switch {
	case u.Derivation != plan.Unchanged:
		return []*doubt{u.collationDoubt()}
	case u.kind == value.Text:
		return []*doubt{u.typeDoubt(), u.collationDoubt()}
	}
	return []*doubt{u.realDoubt()}
}

// typeDoubt is about a column that is declared as text.
func (u columnUse) typeDoubt() *doubt {
	op, form := operations[u.Op], u.column.postgresType().form
	switch {
	case form == declared, form == plain:
		return nil
	case form == encoded:
		return u.encodingDoubt(op)
	case form == padded:
		return u.paddingDoubt(op)
	case u.IsCast, op == passingOn, op == function && !u.mayBeOverloaded():
		return nil
	}
	d := &doubt{remedy: "write " + u.column.Name + "::text if you mean its text", constants: u.Constants}
	switch {
	case op == function:
		d.cause = "the database may have its own version of that function for the type"
	case op == order && form != ordered:
		d.cause, d.remedy = "its texts have another order than its values", "rank the values with CASE, or "+d.remedy
	case form == loose:
		d.cause = "equal values can have different texts"
	case len(u.Constants) > 0:
		d.cause, d.remedy = "a constant is not in the form in which the database prints it", "write it in that form"
		d.applies = "SELECT bool_or(concat(k::" + u.column.SQLType + ") <> k) FROM unnest($1::text[]) k"
	default:
		return nil
	}
	return d
}

// citextFunctions ignore case, as the patterns do.
var citextFunctions = []string{"strpos", "replace", "split_part", "regexp_replace", "regexp_match[]"}

// mayBeOverloaded reports whether the database may do something else than apply a function to the text, as lower does for a range.
func (u columnUse) mayBeOverloaded() bool {
	switch name := u.column.Type; {
	case strings.HasSuffix(name, "citext"):
		return isPattern(u.Op) || slices.Contains(citextFunctions, u.Op)
	case name == "bit":
		return u.Op == expr.OpCast
	}
	return u.column.postgresType().form == loose && u.Op != "concat" && u.Op != "concat_ws"
}

// isPattern reports whether op is a form of LIKE or ~.
func isPattern(op string) bool { return strings.Contains(op, "~") }

func (u columnUse) encodingDoubt(op operation) *doubt {
	amongColumns := (op == equality || op == passingOn) && len(u.Constants) == 0 && u.meetsOnlyItsType()
	isParsed := u.column.IsArray && u.Op == expr.OpCast && u.Result == value.JSONB
	comparesElements := amongColumns && op == equality && u.column.hasLooseElements()
	switch {
	case comparesElements && !u.IsCast:
		return &doubt{cause: "equal elements can have different texts", remedy: "write " + u.column.Name + "::text to compare its text, " +
			"which needs no backfill, or " + u.column.Name + "::jsonb #>> '{}' if the view also selects it"}
	case isParsed, comparesElements, amongColumns && !u.IsCast:
		return nil
	case u.column.IsArray:
		return &doubt{cause: "its text is a JSON array", remedy: "write " + u.column.Name + "::jsonb, and use the operators of jsonb"}
	}
	remedy := "if you mean that, declare the column as jsonb, and write " + u.column.Name + " #>> '{}'"
	return &doubt{cause: "its text is Base64", remedy: remedy}
}

// meetsOnlyItsType reports whether the other operands are constants, or columns of the same type.
func (u columnUse) meetsOnlyItsType() bool {
	differs := func(c sourceColumn) bool { return c.Type != u.column.Type || c.Modifier != u.column.Modifier }
	return !u.HasOthers && !slices.ContainsFunc(u.peers, differs)
}

// seePadding lists the functions for which the database keeps the trailing spaces too, unless there is a cast to text.
var seePadding = []string{"concat", "concat_ws", "octet_length", "to_jsonb", "jsonb_build_array", "jsonb_build_object"}

func (u columnUse) paddingDoubt(op operation) *doubt {
	width := u.column.Modifier - modifierOffset
	isShort := func(constant string) bool { return utf8.RuneCountInString(constant) < width }
	var isSame bool
	switch {
	case op == equality, op == order:
		isSame = width > 0 && u.meetsOnlyItsType() && !slices.ContainsFunc(u.Constants, isShort)
	case u.Op == "rtrim", u.Op == "btrim":
		isSame = !u.HasOthers && len(u.Constants)+len(u.Peers) == 0
	case u.Op == expr.OpCast, u.Op == "is null", u.Op == "count":
		isSame = true
	default:
		isPassedOn := op == passingOn && u.meetsOnlyItsType()
		isSame = !u.IsCast && (isPassedOn || isPattern(u.Op) || slices.Contains(seePadding, u.Op))
	}
	if isSame {
		return nil
	}
	return &doubt{cause: "its text has trailing spaces that the database ignores", remedy: "write rtrim(" + u.column.Name + ")"}
}

func (u columnUse) realDoubt() *doubt {
	op := operations[u.Op]
	if u.column.Type != "real" || u.kind != value.Double || op == passingOn {
		return nil
	}
	d := &doubt{
		cause:  "the job reads its decimal form, so 0.1 is not 0.10000000149 as in the database",
		remedy: "declare it as numeric if you mean that form, or give the column the type double precision in the database",
	}
	if op != function && u.meetsOnlyItsType() {
		d.applies, d.constants = "SELECT bool_or(k::real <> k::float8) FROM unnest($1::text[]) k", u.Constants
	}
	return d
}

// roundingDoubt returns nil unless the declaration of a numeric column can round its values.
func roundingDoubt(declaration value.Type, c sourceColumn) *doubt {
	scale, hasScale := c.scale()
	if declaration.Precision == 0 || hasScale && scale <= declaration.Scale {
		return nil
	}
	return &doubt{cause: declaration.String() + " rounds its values", remedy: "declare it as numeric, and round it in a view if you want that"}
}

// describe names the operation of a use, as the start of a sentence about its column.
func (u columnUse) describe() string {
	verb := "computes with"
	switch op := operations[u.Op]; {
	case u.Op == plan.Grouped:
		verb = "groups by"
	case u.Op == plan.Sorted:
		verb = "sorts by"
	case op == equality, op == order:
		verb = "compares"
	case op == passingOn:
		verb = "converts"
	}
	return u.Owner + " " + verb
}
