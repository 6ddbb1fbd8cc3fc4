package describe

import (
	"fmt"
	"io"
	"strings"
)

// Mermaid writes the topology as a Mermaid flowchart.
func (t *Topology) Mermaid(w io.Writer) error {
	var b strings.Builder
	b.WriteString("flowchart TD\n")
	ids := map[string]string{}
	for i, topic := range t.Topics {
		if topic.Is(Changelog) || topic.Is(DatabaseLog) {
			continue // represented by the node of the store or database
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

// globalTitle is the title of the frame around the global tables.
const globalTitle = "global tables, replicated on every instance"

// mermaid writes the operators as a subgraph, followed by their edges. ids maps topic names to node IDs.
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

// label returns the lines of an operator's label: its title and, if it has one, its window.
func label(o Operator) []string {
	lines := []string{title(o)}
	if o.Store != nil && o.Store.Window != "" {
		lines = append(lines, o.Store.Window)
	}
	return lines
}

// quote escapes text for use as a Mermaid node label.
func quote(text string) string {
	return `"` + strings.NewReplacer(`"`, "#quot;", "<", "#lt;", ">", "#gt;", "\n", "<br>").Replace(text) + `"`
}
