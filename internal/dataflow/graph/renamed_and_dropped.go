package graph

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/shape"
)

// A StoredType is the shape of one Go type in a node's rows or records.
type StoredType struct {
	Part  string // empty for the row's own key or value; otherwise a state variable, or a side of a join
	Key   bool
	Shape shape.Shape
}

// A Migration converts the stored values of an earlier type to the current one.
type Migration struct {
	Part    string // see StoredType
	From    shape.Shape
	Where   string // file:line of the DSL call
	Convert func(old []byte) ([]byte, error)
}

// RecordType adds t to the node's types, replacing an earlier one for the same part.
func (n *Node) RecordType(t StoredType) {
	n.Types = append(slices.DeleteFunc(n.Types, func(o StoredType) bool { return o.Part == t.Part && o.Key == t.Key }), t)
}

// Declared returns the operator's name in the source code. It differs from Name if the operator was renamed.
func (n *Node) Declared() string { return cmp.Or(n.declared, n.Name) }

// HasName reports whether name is the operator's stored or declared name.
func (n *Node) HasName(name string) bool { return name == n.Name || name == n.Declared() }

// DeclaredNames returns the declared names of the nodes, by ID.
func (p *Plan) DeclaredNames() []string {
	names := make([]string, len(p.Nodes))
	for i, n := range p.Nodes {
		names[i] = n.Declared()
	}
	return names
}

// A rename says that the operator called to was once called from.
type rename struct{ from, to, where string }

// A drop gives up a store, or one field of its values.
type drop struct{ name, field, where string }

// Rename makes the operator called to keep from as the name of everything that it stores.
func (g *Graph) Rename(from, to string) {
	call := remedy.RenamedSubject.In(g.language(), from, to)
	conflicts := func(r rename) bool { return r.from == from || r.to == to }
	switch err := errors.Join(ValidName(from), ValidName(to)); {
	case err != nil:
		g.Errorf("%s: %w", call, err)
	case slices.ContainsFunc(g.renames, conflicts):
		g.Errorf("%s: an earlier call already has this old name or this new name; keep only one of the two renames", call)
	case g.firstName(from) == to:
		g.Errorf("%s leads back to the first name, so the renames form a cycle; to undo a rename, remove the call that declares it", call)
	default:
		g.renames = append(g.renames, rename{from, to, g.CallSite()})
	}
}

// firstName follows renames back to the name under which an operator was first deployed.
func (g *Graph) firstName(name string) string { return g.namesOf(name)[0] }

// namesOf returns all names that an operator has had, from the first to the given one.
func (g *Graph) namesOf(name string) []string {
	if i := slices.IndexFunc(g.renames, func(r rename) bool { return r.to == name }); i >= 0 {
		return append(g.namesOf(g.renames[i].from), name)
	}
	return []string{name}
}

// StoredTimerName returns the name under which a timer of the processor n was first deployed.
func (g *Graph) StoredTimerName(n *Node, timer string) string {
	prefix := n.Declared() + "."
	if first, ok := strings.CutPrefix(g.firstName(prefix+timer), prefix); ok && g.names[prefix+timer] == nil {
		return first
	}
	return timer
}

// renamesTimer reports whether r is the last rename of a timer.
func (g *Graph) renamesTimer(r rename) bool {
	return slices.ContainsFunc(g.Nodes, func(n *Node) bool {
		timer, ok := strings.CutPrefix(r.to, n.Declared()+".")
		return ok && slices.Contains(n.Timers, timer) && g.StoredTimerName(n, timer) != timer
	})
}

// Drop allows the topology to abandon the named store or, if fields are given, those fields of its values.
func (g *Graph) Drop(name string, fields []string) {
	if err := ValidName(name); err != nil {
		g.Errorf("%s: %w", remedy.DroppedSubject.In(g.language(), name), err)
	}
	if slices.Contains(fields, "") {
		g.Errorf("Dropped(%q): a field name is empty", name)
	}
	if len(fields) == 0 {
		fields = []string{""}
	}
	for _, field := range fields {
		g.drops = append(g.drops, drop{name, field, g.CallSite()})
	}
}

// partSuffixes returns what is appended to the name of an operator to name its other stores and its repartition topics.
func (n *Node) partSuffixes() []string {
	switch {
	case n.Kind == Stateful && n.Rows.ForeignJoin != nil:
		return []string{"-sent", "-right", "-subscribers", "-left", "-answers", "-seen"}
	case n.Rows.Ranking != nil && n.Rows.Ranking.Result == n.ID:
		return []string{RankedRowsSuffix}
	}
	return nil
}

// applyRenames gives renamed operators their first names. It is idempotent, because Build may be called again.
func (g *Graph) applyRenames() (errs []error) {
	for _, r := range g.renames {
		fail := func(format string, args ...any) {
			call := remedy.RenamedSubject.In(remedy.LanguageAt(r.where), r.from, r.to)
			errs = append(errs, fmt.Errorf("%s: %s: %s", r.where, call, fmt.Sprintf(format, args...)))
		}
		n := g.names[r.to]
		switch {
		case g.names[r.from] != nil:
			fail("the old name is used by the %s at %s; give that one another name, because the old name stays reserved for the "+
				"renamed operator", g.names[r.from].Op, g.names[r.from].Where)
		case slices.ContainsFunc(g.renames, func(next rename) bool { return next.from == r.to }): // renamed again later
		case n == nil && g.renamesTimer(r):
		case n == nil:
			fail(`the topology has no operator with the new name, and no such timer ("processor.timer", with the same processor in both ` +
				"names); the arguments are the old name, then the new one")
		case n.Kind == Global:
			fail("a global table is read again from its topic, so it has no state to keep; remove the call")
		default:
			first := g.firstName(r.to)
			n.storeAs(first, r.to)
			for _, suffix := range n.partSuffixes() {
				if part := g.names[r.to+suffix]; part != nil {
					part.storeAs(first+suffix, r.to+suffix)
				}
			}
		}
	}
	return errs
}

func (n *Node) storeAs(name, declared string) {
	n.Name, n.declared = name, declared
	if n.Store != nil {
		n.Store.Name = name
	}
	if n.Kind == RepartitionSink {
		n.Topic = name
		n.Twin.Topic, n.Twin.Name, n.Twin.declared = name, name, declared
	}
}

// resolveDrops returns the drops as "name" or "name:field".
func (g *Graph) resolveDrops() (list []string, errs []error) {
	for _, d := range g.drops {
		i := slices.IndexFunc(g.Nodes, func(n *Node) bool { return n.HasName(d.name) && g.names[n.Declared()] == n })
		switch {
		case d.field != "" && i < 0:
			errs = append(errs, fmt.Errorf("%s: Dropped(%q, %q): the topology has no operator with this name; correct the name or, "+
				"if the whole store was removed, omit the field", d.where, d.name, d.field))
		case d.field != "":
			list = append(list, d.name+":"+d.field)
		case i >= 0 && g.Nodes[i].Kind != Stateless:
			errs = append(errs, fmt.Errorf("%s: %s: the %s at %s still uses this name; to start with empty state, give the operator a new name",
				d.where, remedy.DroppedSubject.In(remedy.LanguageAt(d.where), d.name), g.Nodes[i].Op, g.Nodes[i].Where))
		default:
			list = append(list, d.name)
		}
	}
	return list, errs
}
