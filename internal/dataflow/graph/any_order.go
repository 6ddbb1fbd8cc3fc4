package graph

import "fmt"

// AllowAnyOrder declares that the function of an aggregation or processor does not depend on the order of its records.
func (g *Graph) AllowAnyOrder(name string) {
	g.anyOrder = append(g.anyOrder, annotation{name: name, where: g.CallSite()})
}

// resolveAnyOrder sets Node.AnyOrder, and rejects the declarations that cannot hold.
func (g *Graph) resolveAnyOrder() (errs []error) {
	for _, a := range g.anyOrder {
		n := g.names[a.name]
		if n == nil || n.Op.declared.State != Aggregate && n.Op.declared.State != UserState {
			errs = append(errs, fmt.Errorf("%s: AnyOrder(%q): the topology has no aggregation, processor or shared store with this name; "+
				"correct the name, or remove the call", a.where, a.name))
			continue
		}
		n.AnyOrder = true
		if n.Triggered || n.Properties().Order == Depends {
			errs = append(errs, fmt.Errorf("%s: AnyOrder(%q): an aggregation with a TTL, sessions or a global window depends on order "+
				"whatever its function; remove the call", a.where, a.name))
		}
	}
	return errs
}
