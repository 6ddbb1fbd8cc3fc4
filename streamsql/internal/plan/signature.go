package plan

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// format names the columns of a table instead of numbering them, so that an append-only table can gain, lose and reorder columns.
func (in Input) format(e *expr.Expr) string {
	if t, ok := in.From.(*Table); ok {
		return e.Format(t.columnText)
	}
	return e.String()
}

// Signature says what the rows of in mean. It omits filters on append-only rows: changing one affects only later rows, whereas another
// filter on updating rows would pass the retraction of a row that the old one had held back.
func (in Input) Signature() string {
	list := func(exprs []*expr.Expr) string { return strings.Join(each(exprs, in.format), ", ") }
	from := in.From.Info()
	source := from.role + "#" + digest(from.Signature) // it stands for everything upstream
	if t, ok := in.From.(*Table); ok && (t.AppendOnly || in.readsTopic) {
		source = t.origin()
	}
	text := fmt.Sprintf("(%s) by (%s) from %s", list(in.Columns), list(in.Key), source)
	if len(in.Filters) > 0 && !from.AppendOnly {
		text += " where " + in.filterText()
	}
	return text
}

func (in Input) filterText() string {
	return strings.Join(slices.Sorted(slices.Values(each(in.Filters, in.format))), " and ")
}

// arrange sets the slot of c, which may be nil, and returns the words that begin the signature of its node.
func (c *Closing) arrange(in Input) string {
	if c == nil {
		return "unbounded"
	}
	c.Slot = in.slot(c.bound)
	return fmt.Sprintf("%s until $%d%+dms:", emission(c.Final), c.Slot, c.AfterMs)
}

func emission(final bool) string {
	if final {
		return "final"
	}
	return "updating"
}

// StoreSignature returns the signature of the node's store.
func (c *Common) StoreSignature() string {
	return strings.Join(append([]string{c.Signature}, slices.Sorted(slices.Values(c.storeOnly))...), "; ")
}

func digest(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// Filters that signatures omit can be all that tells two relations apart. An edit could then exchange them unnoticed, by reordering
// subqueries or the sides of a join. The next two functions put the filters back wherever that is possible.

// distinguishInputs sets c.filters, and adds it to the signature if two inputs look alike.
func (c *Common) distinguishInputs() {
	var filters []string
	alike := false
	for i, in := range c.Inputs {
		filters = append(filters, in.From.Info().filters+in.filterText())
		alike = alike || slices.ContainsFunc(c.Inputs[:i], func(other Input) bool {
			return other.Signature() == in.Signature() || other.From != in.From && other.From.Info().Signature == in.From.Info().Signature
		})
	}
	if c.filters = digest(strings.Join(filters, "; ")); alike {
		c.Signature += "; filters#" + c.filters
	}
}

// distinguishTwins extends the signatures of stores that differ only in the number at the end of their names.
func distinguishTwins(nodes []Node) {
	for _, n := range nodes {
		c := n.Info()
		if slices.ContainsFunc(nodes, func(other Node) bool {
			return other != n && other.Info().Owner == c.Owner && other.Info().Signature == c.Signature
		}) {
			c.storeOnly = append(c.storeOnly, "filters#"+c.filters)
		}
	}
}
