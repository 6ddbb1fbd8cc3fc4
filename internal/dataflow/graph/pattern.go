package graph

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Pattern makes a source read all topics whose names match. Which those are is known when the app runs: see Expand.
type Pattern struct {
	Text string
	Open func(n *Node) *Reader // makes the reader of one of the topics: that of n

	names *regexp.Regexp
}

// NewPattern returns the pattern that text is: a regular expression that matches whole names.
func NewPattern(text string) (*Pattern, error) {
	if text == "" {
		return nil, fmt.Errorf("the pattern is empty: it matches no topic")
	}
	if _, err := regexp.Compile(text); err != nil { // by itself: what is put around it could mend it
		return nil, fmt.Errorf("the pattern %q is no regular expression: %w", text, err)
	}
	names, err := regexp.Compile(`\A(?:` + text + `)\z`)
	return &Pattern{Text: text, names: names}, err
}

// Matches reports whether a topic's name matches. Those of internal topics never do, whichever app they are of.
func (p *Pattern) Matches(topic string) bool { return !isInternal(topic) && p.names.MatchString(topic) }

// isInternal reports whether a topic is named like those that brokers, Weir and Kafka Streams keep for themselves.
func isInternal(topic string) bool {
	return strings.HasPrefix(topic, "__") || slices.ContainsFunc([]string{"-changelog", "-repartition", "-weir-inventory"},
		func(end string) bool { return strings.HasSuffix(topic, end) })
}

// Patterns lists the sources that read by pattern.
func (p *Plan) Patterns() (list []*Node) {
	for _, n := range p.Nodes {
		if n.Pattern != nil {
			list = append(list, n)
		}
	}
	return list
}

// Named returns the node that names a topic which the app reads, writes or puts dead letters into; nil if none does.
func (p *Plan) Named(topic string) *Node { return p.named()[topic] }

// named are the topics that the app names, with the first node that does. Those that patterns have found are not among them.
func (p *Plan) named() map[string]*Node {
	named := map[string]*Node{}
	add := func(topic string, n *Node) {
		if topic != "" && named[topic] == nil {
			named[topic] = n
		}
	}
	for _, n := range p.Nodes {
		if (n.Kind == Source || n.Kind == Sink || n.Kind == Global) && !n.Matched {
			add(n.Topic, n)
		}
		if n.Policy != nil && n.Policy.Action == flow.DeadLetter {
			add(n.Policy.Topic, n)
		}
	}
	return named
}

// checkPatterns returns what each pattern matches that the app names itself: what it writes would come back to it, and what
// it reads would come twice.
func (p *Plan) checkPatterns(note func(*Node, error)) {
	named := p.named()
	for _, n := range p.Patterns() {
		for _, topic := range slices.Sorted(maps.Keys(named)) {
			if n.Pattern.Matches(topic) {
				note(n, fmt.Errorf("it matches topic %s, which the %s at %s names: let the pattern leave it out, or give that topic another name",
					topic, named[topic].Op, named[topic].Where))
			}
		}
	}
}

// Writable returns an error for a topic that the app would read again, since a pattern matches it.
func (g *Graph) Writable(topic string) error {
	for _, n := range g.Nodes {
		if n.Pattern != nil && n.Pattern.Matches(topic) {
			return fmt.Errorf("topic %s matches the pattern at %s: what is written to it would come back", topic, n.Where)
		}
	}
	return nil
}

// Expand returns the plan with a source for each topic that a pattern matches, in place of the pattern: from there on they
// are as any sources that are merged. topics are by the patterns' nodes. All that is durable keeps its name and number. The
// plan itself stays as it is, since others may be looking at it.
func (p *Plan) Expand(topics map[int][]string) *Plan {
	next := &Plan{App: p.App, Names: slices.Clone(p.Names)}
	for _, n := range p.Nodes {
		copied := *n
		next.Nodes = append(next.Nodes, &copied)
	}
	for _, n := range next.Nodes {
		n.Parents, n.Shares, n.Globals = next.own(n.Parents), next.own(n.Shares), next.own(n.Globals)
		if n.Twin != nil {
			n.Twin = next.Nodes[n.Twin.ID]
		}
		if n.LooksInto != nil {
			n.LooksInto = next.Nodes[n.LooksInto.ID]
		}
	}
	for _, n := range next.Nodes[:len(p.Nodes)] {
		if n.Pattern == nil {
			continue
		}
		for _, topic := range topics[n.ID] {
			next.match(n, topic)
		}
		n.Kind, n.Pattern, n.Reader = Stateless, nil, nil
	}
	next.cut()
	return next
}

// Varies reports whether patterns decide what a sub-topology reads, and how many tasks it has.
func (p *Plan) Varies(s *Sub) bool {
	return slices.ContainsFunc(s.Sources, func(n *Node) bool { return n.Matched })
}

// Keep lets repartition topics that exist have the numbers of partitions that they have, where how many tasks write them
// varies. count is 0 for a topic that does not exist.
func (p *Plan) Keep(count func(topic string) int32) {
	for _, s := range p.Subs {
		for _, n := range s.Repartitions {
			if p.Varies(s) {
				n.Twin.Made = count(p.RepartitionTopic(n))
			}
		}
	}
}

// own returns the plan's own nodes that stand for those of another.
func (p *Plan) own(nodes []*Node) (list []*Node) {
	for _, n := range nodes {
		list = append(list, p.Nodes[n.ID])
	}
	return list
}

// match adds a source above a pattern, for one of its topics.
func (p *Plan) match(pattern *Node, topic string) {
	n := *pattern
	n.ID, n.Name, n.Topic, n.Matched, n.Pattern = len(p.Nodes), topic, topic, true, nil
	n.Reader = pattern.Pattern.Open(&n)
	pattern.Parents = append(pattern.Parents, &n)
	p.Nodes, p.Names = append(p.Nodes, &n), append(p.Names, topic)
}
