package graph

import (
	"cmp"
	"fmt"
	"slices"
)

// This file decides which repartition topics carry the identities of their records, and what those depend on. flow/carried_identity.go
// has the mechanism.

// Callers returns the operators that can give other systems an idempotency key or a command ID.
//
// Nothing shows whether a processor asks for keys, and most do not. It counts only downstream of an event ID, which has no other purpose.
func (p *Plan) Callers() []*Node {
	hasEventIDs := slices.ContainsFunc(p.Nodes, (*Node).declaresEventID)
	return filter(p.Nodes, func(n *Node) bool {
		switch {
		case n.Saga != nil:
			return true
		case n.makesDurableCalls():
			return !n.runsSagaCalls()
		case n.MakesCalls():
			return p.identifiesInput(n)
		}
		return hasEventIDs && n.IsProcessor() && !n.Guards && p.identifiesInput(n) && n.followsEventID()
	})
}

// CallsHaveEffects reports whether the topology shows that the calls of n do more than read. A MapAsync often does not.
func (n *Node) CallsHaveEffects() bool {
	return n.makesDurableCalls() || (n.MakesCalls() && n.followsEventID())
}

func (n *Node) followsEventID() bool {
	return slices.ContainsFunc(n.recordAncestors(), (*Node).declaresEventID)
}

func (n *Node) declaresEventID() bool {
	reader := cmp.Or(n.Redeclared, n.Reader)
	return reader != nil && reader.ID != ""
}

// recordAncestors returns n and the nodes whose records lead to it, also through repartition topics.
func (n *Node) recordAncestors() []*Node {
	return closure([]*Node{n}, func(n *Node) []*Node {
		if n.Kind == RepartitionSource {
			return []*Node{n.Twin}
		}
		return n.recordParents()
	})
}

// runsSagaCalls reports whether n runs the Call steps of a saga, which have command IDs instead of keys.
func (n *Node) runsSagaCalls() bool {
	return slices.ContainsFunc(n.Parents[0].Parents, func(up *Node) bool { return up.Saga != nil && n.Declared() == up.Declared()+"-calls" })
}

// sagaInputs returns the streams that a saga merges: its starts, its replies, and then the signals of each Await.
func (n *Node) sagaInputs() []*Node { return n.Parents[0].Parents }

// identified returns the node whose input gives a caller its keys or command IDs.
func (n *Node) identified() *Node {
	if n.Saga != nil {
		return n.sagaInputs()[0]
	}
	return n
}

func (p *Plan) identifiesInput(n *Node) bool { return p.noIdempotencyReason(n.upstreamPaths()) == "" }

// upstreamSinks returns the sinks of the repartition topics among the roots of n.
func (n *Node) upstreamSinks() (sinks []*Node) {
	for _, root := range n.roots() {
		if root.Kind == RepartitionSource {
			sinks = append(sinks, root.Twin)
		}
	}
	return sinks
}

func (p *Plan) identifiedWriters(n *Node) []*Node {
	return filter(n.upstreamSinks(), p.identifiesInput)
}

// IdentityCarriers returns the repartition sinks that send the identities of their records.
func (p *Plan) IdentityCarriers() []*Node {
	var nearest []*Node
	for _, n := range p.Callers() {
		if n.Saga != nil || p.identifiesInput(n) {
			nearest = append(nearest, p.identifiedWriters(n.identified())...)
		}
	}
	for _, n := range p.Sagas() {
		for _, signals := range n.sagaInputs()[2:] { // a signal gets its ID before the saga's own repartition topic
			nearest = append(nearest, p.identifiedWriters(signals.upstreamSinks()[0])...)
		}
	}
	return closure(nearest, p.identifiedWriters)
}

// An Identity describes what the keys or command IDs of a caller are derived from.
type Identity struct {
	// Unstable says why input that is processed again may get other ones. It is empty if it gets the same.
	Unstable string
	// Paths holds the derivations for each pair of caller and source. Inventories store them, so their text must not change.
	Paths map[string][]string

	Repartitions []*Node  // the sinks on those paths
	ByOffset     []string // the source topics without an event ID
}

// IdentityOf describes one of the Callers. For a saga, it concerns the starts without an event ID in their envelope.
func (p *Plan) IdentityOf(caller *Node) Identity {
	t := identityTracer{plan: p, caller: caller, Identity: Identity{Paths: map[string][]string{}}}
	t.trace(caller.identified(), "", false)
	return t.Identity
}

// IdentityPaths returns the Identity.Paths of all Callers, or nil if there are none.
func (p *Plan) IdentityPaths() (all map[string][]string) {
	for _, n := range p.Callers() {
		for key, paths := range p.IdentityOf(n).Paths {
			if all == nil {
				all = map[string][]string{}
			}
			all[key] = append(all[key], paths...)
		}
	}
	return all
}

type identityTracer struct {
	Identity
	plan   *Plan
	caller *Node
}

// trace follows the input of n to its sources. rest is the path from n to the caller, and isForked says whether that numbers any outputs.
func (t *identityTracer) trace(n *Node, rest string, isForked bool) {
	scheme, upstream := t.plan.localScheme(n), n.upstreamPaths()
	t.Unstable = cmp.Or(t.Unstable, scheme.Unavailable)
	if isForked && n.dependsOnLookups() {
		t.Unstable = cmp.Or(t.Unstable, "the outputs after repartition "+n.Declared()+" depend on tables, which may differ on reprocessing")
	}
	for _, root := range filter(t.plan.Nodes, func(up *Node) bool { return upstream[up] > 0 && up.isRoot() }) {
		between := filter(t.plan.Nodes, func(up *Node) bool { return upstream[up] > 0 && up.upstreamPaths()[root] > 0 })
		from := t.plan.rootName(root)
		header, number, forks := scheme.IDs[from], scheme.Numbers[from], len(filter(between, (*Node).numbersOutputs))
		isSagaStart := t.caller.Saga != nil && rest == ""
		if isSagaStart { // it goes by the position or the carried identity alone
			header, number, forks = "", 0, 0
		}
		path := fmt.Sprintf("%q %d %d%s", header, forks, number, rest)
		switch {
		case root.Kind == RepartitionSource:
			t.Repartitions = append(t.Repartitions, root.Twin)
			t.trace(root.Twin, " > "+root.Twin.Name+" "+path, isForked || forks > 0)
			continue
		case root.Kind == Source && header == "":
			t.ByOffset = append(t.ByOffset, from)
		case root.Kind == Output && (isSagaStart || slices.ContainsFunc(between, (*Node).makesDurableCalls)):
			t.Unstable = cmp.Or(t.Unstable, "the results of "+root.Parents[0].Declared()+" keep their identity only in a Repartition after Final")
		}
		key := t.caller.Op.Name + " " + from
		if t.caller.Named {
			key += " " + t.caller.Name
		}
		t.Paths[key] = append(t.Paths[key], path)
	}
}

// numbersOutputs reports whether n changes flow.Context.Part.
func (n *Node) numbersOutputs() bool { return n.emitsMany() || (n.IsProcessor() && !n.Guards) }
