package describe

import (
	"fmt"
	"io"
	"strings"
)

// Mermaid writes the description as a Mermaid flowchart, which Git hosts and
// documentation tools draw.
func (t *Topology) Mermaid(w io.Writer) error {
	var b strings.Builder
	b.WriteString("flowchart TD\n")
	ids := map[string]string{}
	for i, topic := range t.Topics {
		if topic.Is(Changelog) || topic.Is(DatabaseLog) {
			continue // a store's own business, or a database's, which are named
		}
		ids[topic.Name] = fmt.Sprintf("t%d", i)
		fmt.Fprintf(&b, "  t%d[/%s/]\n", i, quote(topic.Name))
	}
	for _, s := range t.Subs {
		s.mermaid(&b, fmt.Sprintf("s%d", s.ID), fmt.Sprintf("sub-topology %d", s.ID), ids)
	}
	if len(t.Globals) > 0 {
		Sub{Operators: t.Globals}.mermaid(&b, "global", globalTitle, ids)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// globalTitle stands above the global tables.
const globalTitle = "global tables, whole on every instance"

// mermaid writes operators in a frame of their own, and what leads to them. ids are those of topics, by name.
func (s Sub) mermaid(b *strings.Builder, id, title string, ids map[string]string) {
	fmt.Fprintf(b, "  subgraph %s [%s]\n", id, quote(title))
	for _, o := range s.Operators {
		fmt.Fprintf(b, "    n%d[%s]\n", o.ID, quote(strings.Join(label(o), "\n")))
		if o.Store != nil {
			fmt.Fprintf(b, "    n%d --- st%d[(%s)]\n", o.ID, o.ID, quote(o.Store.Name))
		}
	}
	b.WriteString("  end\n")
	for _, o := range s.Operators {
		for _, p := range o.Parents {
			fmt.Fprintf(b, "  n%d --> n%d\n", p, o.ID)
		}
		for _, g := range o.Globals {
			fmt.Fprintf(b, "  n%d -.-> n%d\n", g, o.ID)
		}
		switch {
		case o.reads():
			fmt.Fprintf(b, "  %s --> n%d\n", ids[o.Topic], o.ID)
		case o.writes():
			fmt.Fprintf(b, "  n%d --> %s\n", o.ID, ids[o.Topic])
		}
	}
}

// label is an operator's title and, below it, its window.
func label(o Operator) []string {
	lines := []string{title(o)}
	if o.Store != nil && o.Store.Window != "" {
		lines = append(lines, o.Store.Window)
	}
	return lines
}

// quote makes text safe inside of a node.
func quote(text string) string {
	return `"` + strings.NewReplacer(`"`, "#quot;", "<", "#lt;", ">", "#gt;", "\n", "<br>").Replace(text) + `"`
}
