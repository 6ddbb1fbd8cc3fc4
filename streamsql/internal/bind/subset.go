package bind

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// understood lists the syntax nodes that the binder handles, with their fields. The parser accepts all of PostgreSQL, and everything
// that is not listed here is rejected before binding. A clause can therefore not be ignored because nobody thought of it.
var understood = map[protoreflect.Name]string{
	"VariableSetStmt":   "kind name args jumble_args",
	"CallStmt":          "funccall",
	"CreateStmt":        "relation table_elts options oncommit",
	"ColumnDef":         "colname type_name is_local constraints",
	"Constraint":        "contype conname keys raw_expr is_enforced initially_valid generated_when generated_kind",
	"DefElem":           "defname arg defaction",
	"ViewStmt":          "view aliases query options with_check_option",
	"CreateTableAsStmt": "query into objtype",
	"IntoClause":        "rel col_names options on_commit",
	"SelectStmt": "distinct_clause target_list from_clause where_clause group_clause having_clause sort_clause " +
		"limit_offset limit_count limit_option with_clause window_clause op all larg rarg",
	"WithClause":      "ctes",
	"CommonTableExpr": "ctename aliascolnames ctematerialized ctequery",
	"ResTarget":       "name val",
	"SortBy":          "node sortby_dir sortby_nulls",
	"WindowDef":       "name refname partition_clause order_clause frame_options start_offset end_offset",
	"RangeVar":        "relname inh relpersistence alias",
	"RangeSubselect":  "subquery alias",
	"RangeFunction":   "functions alias lateral ordinality",
	"JoinExpr":        "jointype larg rarg using_clause quals",
	"Alias":           "aliasname colnames",
	"ColumnRef":       "fields",
	"A_Const":         "ival fval boolval sval isnull",
	"A_Expr":          "kind name lexpr rexpr rexpr_list_start rexpr_list_end",
	"A_ArrayExpr":     "elements list_start list_end",
	"A_Indirection":   "arg indirection",
	"A_Indices":       "uidx",
	"A_Star":          "",
	"BoolExpr":        "boolop args",
	"NullTest":        "arg nulltesttype",
	"BooleanTest":     "arg booltesttype",
	"CaseExpr":        "arg args defresult",
	"CaseWhen":        "expr result",
	"CoalesceExpr":    "args",
	"MinMaxExpr":      "op args",
	"FuncCall":        "funcname args agg_order agg_filter over agg_star agg_distinct funcformat",
	"SubLink":         "sub_link_type testexpr oper_name subselect",
	"CollateClause":   "arg collname",
	"TypeCast":        "arg type_name",
	"TypeName":        "names typmods typemod array_bounds",
	"List":            "items",
	"String":          "sval",
	"Integer":         "ival",
	"Float":           "fval",
	"Boolean":         "boolval",

	"SQLValueFunction": "op typmod",
}

const (
	noConditional = "a file describes the whole job; remove IF NOT EXISTS or OR REPLACE"
	noLateral     = "LATERAL subqueries are not supported; join a subquery that groups or ranks by the join columns"
	noStatement   = "this statement is not supported; a job consists of SET, CREATE TABLE, CREATE [MATERIALIZED] VIEW and CALL"
)

// rejections has the messages for nodes and fields that are not understood.
var rejections = map[string]string{
	"ColumnDef.coll_clause":           `a column cannot have COLLATE; text has the collation "C", which an expression can state`,
	"CreateStmt.if_not_exists":        noConditional,
	"CreateTableAsStmt.if_not_exists": noConditional,
	"ViewStmt.replace":                noConditional,
	"RangeSubselect.lateral":          noLateral,
	"InsertStmt":                      "INSERT is not supported; write results with CREATE MATERIALIZED VIEW name WITH (topic = '...') AS",
	"DropStmt":                        "DROP is not supported; remove the definition, and give up its state with CALL dropped('view')",
	"GroupingSet":                     "grouping sets are not supported; combine one GROUP BY for each with UNION ALL",
	"RowExpr":                         "row values are not supported; list or compare the columns one by one",
	"SelectStmt.values_lists":         "VALUES is not supported; read the rows from a topic, or use CASE",
	"WithClause.recursive":            "recursive queries are not supported; join once for each level",
	"JoinExpr.is_natural":             "NATURAL JOIN is not supported; list the columns with USING",
	"JoinExpr.alias":                  "a join cannot have an alias; use a subquery",
	"RangeVar.schemaname":             "schemas are not supported; use the name alone",
	"FuncCall.agg_within_group":       "WITHIN GROUP is not supported; for the first row of each group, use DISTINCT ON",
}

// checkSubset rejects the first node or field below m that is not understood. at is the nearest known offset.
func (f *file) checkSubset(m protoreflect.Message, at int32, depth int) error {
	name := m.Descriptor().Name()
	if own, ok := ownOffset(m); ok {
		at = own
	}
	reject := func(what string, where protoreflect.Message) error {
		if _, ok := ownOffset(m); !ok && depth > 0 {
			at = firstOffset(where, at)
		}
		if rejections[what] == "" && strings.HasSuffix(what, "Stmt") {
			return f.errorf(at, noStatement)
		}
		return f.errorf(at, "%s", cmp.Or(rejections[what], "this syntax ("+what+") is not supported; remove it, or see docs/reference/sql.md"))
	}
	fields, known := understood[name]
	switch {
	case name == "Node": // a wrapper
		depth--
	case !known:
		return reject(string(name), m)
	case depth > maxTreeDepth:
		return f.errorf(at, "more than %d operations are nested here; group them with parentheses, or move some into a view", maxTreeDepth)
	default:
		for field := range setFields(m) {
			if field.Name() != "location" && !slices.Contains(strings.Fields(fields), string(field.Name())) {
				return reject(string(name)+"."+string(field.Name()), m)
			}
		}
	}
	for child := range children(m) {
		if err := f.checkSubset(child, at, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// setFields yields the fields of m that have a value. Unlike Range, it has a fixed order.
func setFields(m protoreflect.Message) iter.Seq[protoreflect.FieldDescriptor] {
	var fields []protoreflect.FieldDescriptor
	for field := range m.Range {
		fields = append(fields, field)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return a.Index() - b.Index() })
	return slices.Values(fields)
}

func children(m protoreflect.Message) iter.Seq[protoreflect.Message] {
	var all []protoreflect.Message
	for field := range setFields(m) {
		switch v := m.Get(field); {
		case field.Message() == nil:
		case field.IsList():
			for i := range v.List().Len() {
				all = append(all, v.List().Get(i).Message())
			}
		default:
			all = append(all, v.Message())
		}
	}
	return slices.Values(all)
}

func ownOffset(m protoreflect.Message) (int32, bool) {
	if located, ok := m.Interface().(interface{ GetLocation() int32 }); ok {
		return located.GetLocation(), located.GetLocation() > 0
	}
	return 0, false
}

// firstOffset returns the offset of m or of its first descendant that has one.
func firstOffset(m protoreflect.Message, fallback int32) int32 {
	if at, ok := ownOffset(m); ok {
		return at
	}
	for child := range children(m) {
		if at := firstOffset(child, -1); at >= 0 {
			return at
		}
	}
	return fallback
}

// find returns the outermost parts of an expression that match, without entering subqueries.
func find(m protoreflect.Message, matches func(*ast.Node) bool) (found []*ast.Node) {
	if n, ok := m.Interface().(*ast.Node); ok && matches(n) {
		return []*ast.Node{n}
	} else if ok && n.GetSelectStmt() != nil {
		return nil
	}
	for child := range children(m) {
		found = append(found, find(child, matches)...)
	}
	return found
}

// words returns the strings in a list of nodes, such as the parts of a qualified name.
func words(nodes []*ast.Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.GetString_().GetSval())
	}
	return all
}

// builtinName returns the name of a function, operator or type.
func builtinName(nodes []*ast.Node) string {
	return strings.TrimPrefix(strings.Join(words(nodes), "."), "pg_catalog.")
}
