package bind

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// bindIn binds a whole expression of a clause.
func (s *scope) bindIn(c clause, n *ast.Node) (*expr.Expr, error) {
	defer func(previous clause) { s.clause = previous }(s.clause)
	s.clause = c
	e, err := s.bind(n)
	if err != nil {
		return nil, err
	}
	return e, s.locate(n, plan.CheckSize(s.relation.Select([]*expr.Expr{e}).Columns...))
}

func (s *scope) condition(c clause, n *ast.Node) (*expr.Expr, error) {
	e, err := s.bindIn(c, n)
	if err == nil {
		e, err = expr.Condition(e)
	}
	return e, s.locate(n, err)
}

func (s *scope) bind(n *ast.Node) (e *expr.Expr, err error) {
	if s.grouped == nil || len(find(n.ProtoReflect(), s.followsGrouping)) > 0 {
		e, err = s.bindNode(n)
	} else if e, err = s.grouped.input.bind(n); err == nil {
		e, err = s.grouped.translate(e)
	}
	if err == nil {
		err = plan.CheckSize(e)
	}
	return e, s.locate(n, err)
}

func (s *scope) bindNode(node *ast.Node) (*expr.Expr, error) {
	if s.isNow(node) {
		return nil, errNow
	}
	switch n := node.Node.(type) {
	case *ast.Node_ColumnRef:
		return s.resolve(words(n.ColumnRef.Fields))
	case *ast.Node_AConst:
		return literal(n.AConst)
	case *ast.Node_TypeCast:
		return s.cast(n.TypeCast)
	case *ast.Node_CollateClause:
		return s.collate(n.CollateClause)
	case *ast.Node_AExpr:
		return s.operator(n.AExpr)
	case *ast.Node_BoolExpr:
		return s.call(connectives[n.BoolExpr.Boolop], n.BoolExpr.Args...)
	case *ast.Node_NullTest:
		return negateIf(n.NullTest.Nulltesttype == ast.NullTestType_IS_NOT_NULL)(s.call("is null", n.NullTest.Arg))
	case *ast.Node_BooleanTest:
		e, err := s.condition(s.clause, n.BooleanTest.Arg)
		if err != nil {
			return nil, err
		}
		test := booleanTests[n.BooleanTest.Booltesttype]
		return negateIf(test.negated)(expr.Call(test.name, e))
	case *ast.Node_CaseExpr:
		return s.cases(n.CaseExpr)
	case *ast.Node_CoalesceExpr:
		return s.call("coalesce", n.CoalesceExpr.Args...)
	case *ast.Node_MinMaxExpr:
		if n.MinMaxExpr.Op == ast.MinMaxOp_IS_GREATEST {
			return s.call("greatest", n.MinMaxExpr.Args...)
		}
		return s.call("least", n.MinMaxExpr.Args...)
	case *ast.Node_FuncCall:
		return s.function(n.FuncCall)
	case *ast.Node_SqlvalueFunction:
		return nil, errors.New("this value depends on when or where the job runs, so it would differ when a row is processed again; " +
			"use a column, or compare a timestamp column with now() in WHERE")
	case *ast.Node_AArrayExpr:
		return nil, errArrays
	case *ast.Node_AIndirection:
		call, path := n.AIndirection.Arg.GetFuncCall(), n.AIndirection.Indirection
		if builtinName(call.GetFuncname()) != "regexp_match" || !isPlain(call) || len(path) != 1 || path[0].GetAIndices() == nil {
			return nil, errors.New("(value).field is not supported, and value[n] is supported only for one element of a regexp_match " +
				"call; to read a field or an element of jsonb, use -> or ->>")
		}
		return s.call("regexp_match[]", append(slices.Clip(call.Args), path[0].GetAIndices().Uidx)...)
	case *ast.Node_SubLink:
		return s.scalarSubquery(n.SubLink, asValue)
	}
	return nil, errors.New("this expression is not supported; see docs/reference/sql-functions.md")
}

var connectives = map[ast.BoolExprType]string{
	ast.BoolExprType_AND_EXPR: "and", ast.BoolExprType_OR_EXPR: "or", ast.BoolExprType_NOT_EXPR: "not",
}

var booleanTests = map[ast.BoolTestType]struct {
	name    string
	negated bool
}{
	ast.BoolTestType_IS_TRUE: {"is true", false}, ast.BoolTestType_IS_NOT_TRUE: {"is true", true},
	ast.BoolTestType_IS_FALSE: {"is false", false}, ast.BoolTestType_IS_NOT_FALSE: {"is false", true},
	ast.BoolTestType_IS_UNKNOWN: {"is null", false}, ast.BoolTestType_IS_NOT_UNKNOWN: {"is null", true},
}

func negateIf(negated bool) func(*expr.Expr, error) (*expr.Expr, error) {
	return func(e *expr.Expr, err error) (*expr.Expr, error) {
		if err != nil || !negated {
			return e, err
		}
		return expr.Call("not", e)
	}
}

func literal(n *ast.A_Const) (*expr.Expr, error) {
	switch v := n.Val.(type) {
	case *ast.A_Const_Ival:
		return expr.Number(strconv.Itoa(int(v.Ival.GetIval())))
	case *ast.A_Const_Fval:
		return expr.Number(v.Fval.Fval)
	case *ast.A_Const_Boolval:
		return expr.Const(value.NewBool(v.Boolval.GetBoolval()), trueConstant.Type), nil
	case *ast.A_Const_Sval:
		return expr.Literal(v.Sval.GetSval()), nil
	}
	return expr.Null(), nil
}

func (s *scope) call(name string, nodes ...*ast.Node) (*expr.Expr, error) {
	args, err := tryEach(nodes, s.bind)
	if err != nil {
		return nil, err
	}
	if f := s.env.Functions[name]; f != nil {
		return f.Call(args...)
	}
	return expr.Call(name, args...)
}

func (s *scope) operator(n *ast.A_Expr) (*expr.Expr, error) {
	switch name := builtinName(n.Name); n.Kind {
	case ast.A_Expr_Kind_AEXPR_OP, ast.A_Expr_Kind_AEXPR_LIKE, ast.A_Expr_Kind_AEXPR_ILIKE:
		if n.Lexpr == nil {
			return s.call(name, n.Rexpr)
		}
		return s.call(name, n.Lexpr, n.Rexpr)
	case ast.A_Expr_Kind_AEXPR_DISTINCT, ast.A_Expr_Kind_AEXPR_NOT_DISTINCT:
		return negateIf(n.Kind == ast.A_Expr_Kind_AEXPR_NOT_DISTINCT)(s.call("is distinct from", n.Lexpr, n.Rexpr))
	case ast.A_Expr_Kind_AEXPR_NULLIF:
		return s.call("nullif", n.Lexpr, n.Rexpr)
	case ast.A_Expr_Kind_AEXPR_IN:
		return negateIf(name == "<>")(s.call("in", append([]*ast.Node{n.Lexpr}, n.Rexpr.GetList().GetItems()...)...))
	case ast.A_Expr_Kind_AEXPR_BETWEEN, ast.A_Expr_Kind_AEXPR_NOT_BETWEEN:
		return negateIf(n.Kind == ast.A_Expr_Kind_AEXPR_NOT_BETWEEN)(s.between(n.Lexpr, n.Rexpr.GetList().Items))
	case ast.A_Expr_Kind_AEXPR_BETWEEN_SYM, ast.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM:
		return nil, errors.New("BETWEEN SYMMETRIC is not supported; combine both orders of the bounds with OR")
	case ast.A_Expr_Kind_AEXPR_SIMILAR:
		return nil, errors.New("SIMILAR TO is not supported; use LIKE or regexp_match")
	}
	return s.quantified(n)
}

func (s *scope) between(operand *ast.Node, bounds []*ast.Node) (*expr.Expr, error) {
	args, err := tryEach(append([]*ast.Node{operand}, bounds...), s.bind)
	if err != nil {
		return nil, err
	}
	for i, op := range []string{">=", "<="} {
		if args[i+1], err = expr.Call(op, args[0], args[i+1]); err != nil {
			return nil, err
		}
	}
	return expr.Call("and", args[1:]...)
}

func (s *scope) cases(n *ast.CaseExpr) (_ *expr.Expr, err error) {
	s.caseDepth++
	defer func() { s.caseDepth-- }()
	var operand *expr.Expr
	if n.Arg != nil {
		if operand, err = s.bind(n.Arg); err == nil {
			operand, err = typed(operand)
		}
		if err != nil {
			return nil, err
		}
	}
	var args []*expr.Expr
	for _, when := range n.Args {
		pair, err := tryEach([]*ast.Node{when.GetCaseWhen().Expr, when.GetCaseWhen().Result}, s.bind)
		if err == nil && operand != nil {
			pair[0], err = expr.Call("=", operand, pair[0])
		}
		if err != nil {
			return nil, s.locate(when, err)
		}
		args = append(args, pair...)
	}
	otherwise := expr.Null()
	if n.Defresult != nil {
		if otherwise, err = s.bind(n.Defresult); err != nil {
			return nil, err
		}
	}
	return expr.Call("case", append(args, otherwise)...)
}

// isPlain reports whether a call has nothing but arguments.
func isPlain(n *ast.FuncCall) bool {
	return n.Over == nil && n.AggFilter == nil && !n.AggStar && !n.AggDistinct && len(n.AggOrder) == 0
}

func (s *scope) function(n *ast.FuncCall) (*expr.Expr, error) {
	switch name := builtinName(n.Funcname); {
	case len(n.AggOrder) > 0 && !expr.IsOrdered(name):
		return nil, fmt.Errorf("%s cannot have ORDER BY; use string_agg or jsonb_agg, or DISTINCT ON for the first row of each group", name)
	case n.Over != nil && expr.IsOrdered(name):
		return nil, fmt.Errorf("%s is not supported with OVER; use it with GROUP BY, for example on the windows of tumble or hop", name)
	case n.Over != nil:
		return s.overFunction(n)
	case s.namesAggregate(name) && s.grouped != nil:
		return s.reference(s.grouped.calls[n]), nil
	case s.namesAggregate(name):
		return nil, fmt.Errorf("%s cannot contain an aggregate; use HAVING, or compute %s in a subquery in FROM", s.clause.name, name)
	case !isPlain(n):
		return nil, fmt.Errorf("%s is not an aggregate; *, DISTINCT and FILTER can be used only in a call of an aggregate, such as count", name)
	case metadataKinds[name] != value.Unknown && s.env.Functions[name] == nil:
		return s.metadata(name, n.Args)
	case expr.IsSetFunction(name) && s.env.Functions[name] == nil:
		return nil, misplacedSetFunction(name)
	case name == "date" && len(n.Args) == 1 && s.env.Functions[name] == nil:
		return s.castTo(value.Type{Kind: value.Date}, n.Args[0])
	case name == "lag" && s.env.Functions[name] == nil:
		return nil, errors.New("lag needs a window; add OVER (PARTITION BY ... ORDER BY ...)")
	case windowFunctions[name] != "":
		return nil, fmt.Errorf("%s belongs in FROM; write FROM %s, and GROUP BY window_start", name, windowFunctions[name])
	default:
		return s.call(name, n.Args...)
	}
}

// columnName returns the name that PostgreSQL gives to an expression without an alias, and whether a cast or CASE around it keeps that.
func columnName(node *ast.Node) (name string, strong bool) {
	last := func(parts []*ast.Node) string { return parts[len(parts)-1].GetString_().GetSval() }
	switch n := node.GetNode().(type) {
	case *ast.Node_ColumnRef:
		name = last(n.ColumnRef.Fields)
	case *ast.Node_FuncCall:
		name = last(n.FuncCall.Funcname)
	case *ast.Node_AIndirection:
		return columnName(n.AIndirection.Arg)
	case *ast.Node_CollateClause:
		return columnName(n.CollateClause.Arg)
	case *ast.Node_CoalesceExpr:
		name = "coalesce"
	case *ast.Node_MinMaxExpr:
		name = map[ast.MinMaxOp]string{ast.MinMaxOp_IS_GREATEST: "greatest", ast.MinMaxOp_IS_LEAST: "least"}[n.MinMaxExpr.Op]
	case *ast.Node_AExpr:
		if n.AExpr.Kind == ast.A_Expr_Kind_AEXPR_NULLIF {
			name = "nullif"
		}
	case *ast.Node_TypeCast:
		if name, strong = columnName(n.TypeCast.Arg); !strong {
			return last(n.TypeCast.TypeName.Names), false
		}
	case *ast.Node_CaseExpr:
		if name, strong = columnName(n.CaseExpr.Defresult); !strong {
			return "case", false
		}
	case *ast.Node_SubLink:
		if targets := n.SubLink.Subselect.GetSelectStmt().GetTargetList(); n.SubLink.SubLinkType == ast.SubLinkType_EXISTS_SUBLINK {
			name = "exists"
		} else if len(targets) > 0 {
			name = targetName(targets[0].GetResTarget())
		}
	}
	if name == "" {
		return "?column?", false
	}
	return name, true
}

func targetName(t *ast.ResTarget) string {
	if t.Name != "" {
		return t.Name
	}
	name, _ := columnName(t.Val)
	return name
}
