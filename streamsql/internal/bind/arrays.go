package bind

import (
	"errors"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// No value is an array. One that is written after ANY or ALL only lists the operands of comparisons.

var errArrays = errors.New("arrays are supported only after ANY and ALL; use jsonb with -> and ->>")

// quantified binds x op ANY (array) and x op ALL (array).
func (s *scope) quantified(n *ast.A_Expr) (*expr.Expr, error) {
	operand, err := s.bind(n.Lexpr)
	if err != nil {
		return nil, err
	}
	elements, err := s.arrayElements(n.Rexpr)
	if err == nil && n.Rexpr.GetAArrayExpr() != nil {
		elements, err = expr.Unify(elements...)
	}
	if err != nil {
		return nil, s.locate(n.Rexpr, err)
	}
	op, isAll := builtinName(n.Name), n.Kind == ast.A_Expr_Kind_AEXPR_OP_ALL
	switch {
	case len(elements) == 0:
		return expr.Const(value.NewBool(isAll), trueConstant.Type), nil
	case op == "=" && !isAll, op == "<>" && isAll:
		return negateIf(isAll)(expr.Call("in", append([]*expr.Expr{operand}, elements...)...))
	}
	comparisons, err := tryEach(elements, func(e *expr.Expr) (*expr.Expr, error) { return expr.Call(op, operand, e) })
	if err != nil {
		return nil, err
	}
	if isAll {
		return expr.Call("and", comparisons...)
	}
	return expr.Call("or", comparisons...)
}

// arrayElements binds ARRAY[...] or an array literal, which may have casts.
func (s *scope) arrayElements(n *ast.Node) ([]*expr.Expr, error) {
	switch cast, constant := n.GetTypeCast(), n.GetAConst(); {
	case n.GetAArrayExpr() != nil:
		return tryEach(n.GetAArrayExpr().Elements, s.bind)
	case constant.GetIsnull(): // the comparison is NULL, as with a NULL element
		return []*expr.Expr{expr.Null()}, nil
	case constant.GetSval() != nil:
		return expr.ArrayLiteral(constant.GetSval().Sval)
	case len(cast.GetTypeName().GetArrayBounds()) > 0:
		t, err := s.elementType(cast.TypeName)
		if err != nil {
			return nil, err
		}
		elements, err := s.arrayElements(cast.Arg)
		if err != nil {
			return nil, err
		}
		return tryEach(elements, func(e *expr.Expr) (*expr.Expr, error) { return expr.Cast(e, t) })
	}
	return nil, errors.New("ANY and ALL need ARRAY[...], a literal such as '{1,2}', or a subquery; to search an array in a jsonb column, " +
		"write column @> jsonb_build_array(x)")
}
