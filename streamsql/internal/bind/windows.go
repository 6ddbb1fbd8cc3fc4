package bind

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// windowFunctions maps the functions of FROM to their usage.
var windowFunctions = map[string]string{
	"tumble":  "tumble(table, time, size [, offset])",
	"hop":     "hop(table, time, advance, size [, offset])",
	"session": "session(table, time, gap)",
}

const maxWindowsPerRow = 10_000

// windows binds a window function, and also returns the name of the table that it reads.
func (s *scope) windows(call *ast.FuncCall) (*result, string, error) {
	usage := windowFunctions[builtinName(call.GetFuncname())]
	switch {
	case usage == "" || !isPlain(call):
		return nil, "", errors.New("this function is not supported in FROM; use a table, a subquery, tumble, hop, session, " +
			"jsonb_array_elements, jsonb_each or string_to_table")
	case len(call.Args) < 3 || len(call.Args[0].GetColumnRef().GetFields()) != 1:
		return nil, "", fmt.Errorf("this call has too few arguments, or its first argument is not the name of a table, view or WITH "+
			"query; write %s", usage)
	}
	windows, err := s.windowLengths(builtinName(call.Funcname), call.Args[2:])
	if err != nil {
		return nil, "", err
	}
	table := words(call.Args[0].GetColumnRef().Fields)[0]
	in, err := s.lookup(table)
	if err != nil {
		return nil, "", err
	}
	rows, _ := aliased(in, table, nil)
	at, err := s.over(rows).bindIn(argumentClause, call.Args[1])
	if err == nil && at.Type.Kind == value.Date {
		at, err = expr.Cast(at, value.Type{Kind: value.Timestamp})
	}
	if err != nil {
		return nil, "", err
	}
	if !plan.IsTimestamp(at.Type) {
		return nil, "", s.fail(call.Args[1], "a window's time has type %s; use a timestamp column, or convert it with to_timestamp", at.Type)
	}
	w, err := plan.NewWindow(s.positionOf(call), s.owner, in.relation, at, windows)
	if err != nil {
		return nil, "", err
	}
	// The bounds of these windows replace any that the input has.
	bounds := []string{"window_start", "window_end"}
	all, err := s.add(w)
	r := &result{relation: plan.Relation{From: w}}
	for i, name := range slices.Concat(in.names, bounds) {
		if i >= len(in.names) || !slices.Contains(bounds, name) {
			r.names, r.relation.Columns = append(r.names, name), append(r.relation.Columns, all.Columns[i])
		}
	}
	return r, table, err
}

func (s *scope) windowLengths(function string, args []*ast.Node) (w plan.Windows, err error) {
	required := 1
	if w.Session = function == "session"; function == "hop" {
		required = 2
	}
	if len(args) != required && (w.Session || len(args) != required+1) {
		return w, fmt.Errorf("write %s", windowFunctions[function])
	}
	ms := make([]int64, required+1)
	for i, arg := range args {
		least := time.Millisecond
		if i == required {
			least = -plan.MaxDuration
		}
		d, err := s.constantDuration(arg, least)
		if err != nil {
			return w, err
		}
		ms[i] = d.Milliseconds()
	}
	w.Advance, w.Size, w.Offset = ms[0], ms[required-1], plan.FloorMod(ms[required], ms[0])
	if w.Size < w.Advance || w.Size > maxWindowsPerRow*w.Advance {
		return w, fmt.Errorf("the window's size must be from 1 to %d times its advance, which is the time between the starts of two "+
			"windows; write %s", maxWindowsPerRow, windowFunctions[function])
	}
	return w, nil
}
