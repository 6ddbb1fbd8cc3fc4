package graph

import (
	"errors"
	"fmt"
	"slices"
)

// An annotation is a call of Sign, Derive or AllowAnyOrder, which may precede the operator that it names.
type annotation struct{ name, text, where string }

// Sign declares the signature of a store or repartition topic.
func (g *Graph) Sign(name, text string) {
	switch {
	case text == "":
		g.Errorf("Signature(%q): the text is empty; describe how the data is computed, or remove the call", name)
	case slices.ContainsFunc(g.signatures, func(a annotation) bool { return a.name == name }):
		g.Errorf("Signature(%q): an earlier call has this name; combine the texts in one call", name)
	default:
		g.signatures = append(g.signatures, annotation{name, text, g.CallSite()})
	}
}

// Derive declares that a store is right only if it has seen every change of its input.
func (g *Graph) Derive(name string) {
	g.derived = append(g.derived, annotation{name: name, where: g.CallSite()})
}

// resolveAnnotations sets Node.Signature, Node.Reductions and Node.Derived.
func (g *Graph) resolveAnnotations() (errs []error) {
	for _, a := range g.signatures {
		if n := g.names[a.name]; n != nil && (n.Kind == Stateful || n.Kind == RepartitionSink) {
			n.Signature, n.Reductions = a.text, g.SQL.reductionsOf(a.name)
			continue
		}
		errs = append(errs, fmt.Errorf("%s: Signature(%q): the topology has no state store or repartition topic with this name; "+
			"correct the name, or remove the call", a.where, a.name))
	}
	for _, a := range g.derived {
		if n := g.names[a.name]; n != nil && n.Kind == Stateful && (n.IsProcessor() || n.materializesInput()) {
			n.Derived = true
			continue
		}
		errs = append(errs, fmt.Errorf("%s: Derived(%q): the topology has no stateful processor, ToTable or versioned table with this "+
			"name; correct the name, or remove the call", a.where, a.name))
	}
	return errs
}

// NeedTransactions returns the stores that a crash under at-least-once can leave wrong for good, beyond counting a record twice. They
// retract what they have added, and a retraction that is lost or repeated is never corrected.
func (p *Plan) NeedTransactions() []*Node {
	return filter(p.Nodes, (*Node).IsView)
}

// CheckAtLeastOnce reports the operators that would be wrong for good after receiving a record twice.
func (p *Plan) CheckAtLeastOnce() error {
	for _, s := range p.SQL.Statements() {
		if s.Serial {
			return fmt.Errorf("%s: %s %s has consistency = 'serial', which needs transactions, but the guarantee is at_least_once; "+
				"use exactly_once, which is the default", s.Where, s.Kind, s.Name)
		}
	}
	var errs []error
	for _, n := range p.Nodes {
		if n.Derived && n.IsProcessor() {
			errs = append(errs, fmt.Errorf("%s: %s %s: its state must see every change of its input exactly once, but the guarantee is "+
				"at_least_once; use exactly_once, which is the default", n.Where, n.Op, n.Declared()))
		}
	}
	return errors.Join(errs...)
}
