package plan

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// A Statement describes a table or view for the messages about an edit.
type Statement struct {
	*Owner
	View    *View             // nil for a table
	Reads   []string          // the tables and views that it names
	Clauses map[string]string // a digest of each part of its text
}

// FilterDigest stands for all filters that rows pass on their way to the updating results of a statement. Signatures omit some of them.
func (j *Job) FilterDigest(s Statement) string {
	var filters []string
	for _, n := range j.Nodes {
		if c := n.Info(); c.Owner.Name == s.Name && !c.AppendOnly {
			filters = append(filters, c.filters)
		}
	}
	slices.Sort(filters)
	return digest(strings.Join(slices.Compact(filters), " "))
}

// ColumnDigests returns digests of the names, types and expressions of the columns of an updating view, or nil for any other view.
// They ignore the order of the columns, as the readers of JSON do.
func (v *View) ColumnDigests() map[string]string {
	if v.Delivery == Undelivered || v.Delivery == Appended {
		return nil
	}
	texts := map[string][]string{}
	for i, c := range v.Columns {
		texts["names"] = append(texts["names"], c.Name)
		texts["types"] = append(texts["types"], c.Name+" "+c.Type.String())
		texts["expressions"] = append(texts["expressions"], c.Name+" "+v.Output.format(withoutGuards(v.Output.Columns[i])))
	}
	digests := map[string]string{}
	for aspect, list := range texts {
		slices.Sort(list)
		digests[aspect] = digest(strings.Join(list, "\n"))
	}
	return digests
}

// withoutGuards replaces each divisor nullif(x, 0) by x. Adding that guard changes no row that a view has, so it needs no backfill.
func withoutGuards(e *expr.Expr) *expr.Expr {
	isGuarded := (e.Op == "/" || e.Op == "%") && e.Args[1].Op == "nullif" && isZero(e.Args[1].Args[1])
	return e.Rewrite(func(part *expr.Expr) *expr.Expr {
		if part == e {
			return nil
		} else if isGuarded && part == e.Args[1] {
			part = part.Args[0]
		}
		return withoutGuards(part)
	})
}
