package describe

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Text writes the topology in human-readable form.
func (t *Topology) Text(w io.Writer) error {
	fmt.Fprintf(w, "app %s, %s; its consumer group has the same name\n", t.App, strings.ReplaceAll(t.Guarantee, "_", " "))
	for _, line := range t.Consistency {
		fmt.Fprintln(w, line)
	}
	for _, s := range t.Subs {
		fmt.Fprintf(w, "\nsub-topology %d: one task for each partition of %s\n", s.ID, strings.Join(s.Reads(), ", "))
		tw := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
		s.tree(func(o Operator, depth int, also []string) {
			line := strings.Repeat("  ", depth+1) + title(o)
			if len(also) > 0 {
				line += ", also downstream of " + strings.Join(also, ", ")
			}
			for _, g := range t.Globals {
				if slices.Contains(o.Globals, g.ID) {
					line += ", looks up " + g.Name
				}
			}
			fmt.Fprintf(tw, "%s\t%s\t%s\n", line, detail(o), o.Where)
		})
		if err := tw.Flush(); err != nil {
			return err
		}
	}
	if len(t.Globals) > 0 {
		fmt.Fprintln(w, "\nglobal tables: replicated on every instance")
		tw := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
		for _, g := range t.Globals {
			fmt.Fprintf(tw, "  %s\t%s\t%s\n", g.Name, detail(g), g.Where)
		}
		if err := tw.Flush(); err != nil {
			return err
		}
	}
	t.writeOrder(w)
	t.writeCombining(w)
	fmt.Fprintln(w, "\ntopics")
	tw := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	for _, topic := range t.Topics {
		partitions := "must exist"
		if topic.Internal() {
			partitions = "created by the app"
		}
		if topic.Is(Pattern) {
			partitions = "all matching topics"
		}
		if topic.Partitions > 0 {
			partitions = fmt.Sprintf("created by the app, %d partitions", topic.Partitions)
		}
		fmt.Fprintf(tw, "  %s\t%s\t%s\t%s\n", topic.Name, strings.Join(topic.Roles, ", "), encoding(topic.Key, topic.Value), partitions)
	}
	t.writeDeclarations(tw)
	if len(t.Warnings) > 0 {
		fmt.Fprintf(tw, "\nwarnings\n  %s\n", strings.Join(t.Warnings, "\n  "))
	}
	return tw.Flush()
}

// writeDeclarations lists the declared columns of topics and the signatures of operators, if there are any.
func (t *Topology) writeDeclarations(w io.Writer) {
	heading := "\ncolumns\n"
	for _, topic := range t.Topics {
		columns := topic.Columns
		if columns == nil && topic.Takes != nil {
			columns = topic.Takes.Columns
		}
		if columns != nil {
			fmt.Fprintf(w, "%s  %s\t%v\n", heading, topic.Name, columns)
			heading = ""
		}
	}
	heading = "\nsignatures\n"
	for _, s := range t.Subs {
		for _, o := range s.Operators {
			if o.Signature != "" {
				fmt.Fprintf(w, "%s  %s\t%s\t%s\n", heading, o.Declared(), o.Where, o.Signature)
				heading = ""
			}
		}
	}
}

// Reads lists the topics that a sub-topology reads.
func (s Sub) Reads() (names []string) {
	for _, o := range s.Operators {
		if o.reads() {
			names = append(names, o.Topic)
		}
	}
	return names
}

func (o Operator) reads() bool {
	return o.Kind == "source" || o.Kind == "repartition-source" || o.Kind == GlobalTable
}
func (o Operator) writes() bool {
	return (o.Kind == "sink" || o.Kind == "repartition-sink") && o.Topic != ""
}

// tree visits the operators depth first, each below its first parent. also
// names the other parents.
func (s Sub) tree(visit func(o Operator, depth int, also []string)) {
	names := map[int]string{}
	for _, o := range s.Operators {
		names[o.ID] = title(o)
	}
	var below func(parent, depth int)
	below = func(parent, depth int) {
		for _, o := range s.Operators {
			if at := first(o); at != parent {
				continue
			}
			var also []string
			for _, p := range o.Parents[min(1, len(o.Parents)):] {
				also = append(also, names[p])
			}
			visit(o, depth, also)
			below(o.ID, depth+1)
		}
	}
	below(-1, 0)
}

// first is an operator's first parent, -1 if it has none.
func first(o Operator) int {
	if len(o.Parents) == 0 {
		return -1
	}
	return o.Parents[0]
}

// title returns the operation, followed by the operator's name if the user set one.
func title(o Operator) string {
	switch {
	case o.Kind == "repartition-source":
		return "source " + o.Topic
	case o.Renamed != "":
		return o.Op + " " + o.Renamed + " (stored as " + o.Name + ")"
	case o.Named:
		return o.Op + " " + o.Name
	}
	return o.Op
}

// detail describes an operator's watermarks, target, state store and error policy.
func detail(o Operator) string {
	var parts []string
	add := func(format string, args ...any) { parts = append(parts, fmt.Sprintf(format, args...)) }
	if o.Watermarks != "" {
		add("watermarks %s", o.Watermarks)
	}
	if o.Kind == "repartition-sink" {
		add("to %s", o.Topic)
	}
	if o.Kind == database {
		add("database sink, via %s", o.Topic)
	}
	if s := o.Store; s != nil {
		add("%s store, %s", s.Kind, encoding(s.Key, s.Value))
		if s.Window != "" {
			add("%s", s.Window)
		}
		if s.TTL > 0 {
			add("ttl %v", time.Duration(s.TTL)*time.Millisecond)
		}
	}
	if o.Errors != "" && (o.Kind == "source" || o.Kind == "stateless" || o.Kind == "sink" || o.Kind == GlobalTable || o.Kind == database) {
		add("errors: %s", o.Errors)
	}
	return strings.Join(parts, "; ")
}

func encoding(key, value string) string {
	if key == "" && value == "" {
		return ""
	}
	return cmp.Or(key, "?") + " -> " + cmp.Or(value, "?")
}
