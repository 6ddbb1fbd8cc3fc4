package graph

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Pattern subscribes a source to all topics that match a regular expression. The topics are resolved at run time; see
// Plan.Expand.
type Pattern struct {
	Text string
	Open func(n *Node) *Reader // creates the reader for the matched topic of n

	names *regexp.Regexp
}

// NewPattern compiles a regular expression that must match entire topic names.
func NewPattern(text string) (*Pattern, error) {
	if text == "" {
		return nil, fmt.Errorf("the topic pattern is empty")
	}
	if _, err := regexp.Compile(text); err != nil { // compiled alone first: the wrapping group could hide a syntax error
		return nil, fmt.Errorf("the topic pattern %q is not a valid regular expression: %w", text, err)
	}
	names, err := regexp.Compile(`\A(?:` + text + `)\z`)
	return &Pattern{Text: text, names: names}, err
}

// Matches reports whether a topic matches the pattern. Internal topics of any application never match.
func (p *Pattern) Matches(topic string) bool { return !isInternal(topic) && p.names.MatchString(topic) }

// isInternal reports whether a topic is named like an internal topic of Kafka, Weir or Kafka Streams.
func isInternal(topic string) bool {
	suffixes := []string{"-changelog", "-repartition", "-weir-inventory", flow.LateTopicSuffix}
	return strings.HasPrefix(topic, "__") || slices.ContainsFunc(suffixes, func(end string) bool { return strings.HasSuffix(topic, end) })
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

// Named returns the first node that explicitly uses topic as a source, sink or dead-letter topic, or nil.
func (p *Plan) Named(topic string) *Node { return p.explicitTopics()[topic] }

// explicitTopics maps each topic that the topology names to the first node that uses it. Pattern matches are excluded.
func (p *Plan) explicitTopics() map[string]*Node {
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

// checkPatterns reports patterns that match an explicitly used topic. The app would consume its own output or read an
// input twice.
func (p *Plan) checkPatterns(report func(*Node, error)) {
	named := p.explicitTopics()
	for _, n := range p.Patterns() {
		for _, topic := range slices.Sorted(maps.Keys(named)) {
			if n.Pattern.Matches(topic) {
				report(n, fmt.Errorf("the pattern matches topic %s, which the %s at %s already uses"+remedy.List(
					"exclude the topic from the pattern",
					"rename it",
				), topic, named[topic].Op, named[topic].Where))
			}
		}
	}
}

// Writable returns an error if topic matches a source pattern, since the app would consume its own output.
func (g *Graph) Writable(topic string) error {
	for _, n := range g.Nodes {
		if n.Pattern != nil && n.Pattern.Matches(topic) {
			return fmt.Errorf("topic %s matches the source pattern at %s: the application would consume its own output; "+
				"exclude the topic from the pattern, or let Route choose another topic", topic, n.Where)
		}
	}
	return nil
}

// Expand returns a copy of the plan in which each pattern becomes a merge of one source per matched topic. topics is
// keyed by the pattern's node ID. Persistent names and IDs are preserved. p is not modified, because other goroutines
// may be reading it.
func (p *Plan) Expand(topics map[int][]string) *Plan {
	next := p.copyNodes()
	for _, n := range next.Nodes[:len(p.Nodes)] {
		if n.Pattern == nil {
			continue
		}
		for _, topic := range topics[n.ID] {
			next.addMatchedSource(n, topic)
		}
		n.Kind, n.Pattern, n.Reader = Stateless, nil, nil
	}
	next.split()
	return next
}

// ReadsPattern reports whether a sub-topology's inputs, and therefore its task count, depend on a topic pattern.
func (p *Plan) ReadsPattern(s *Sub) bool {
	return slices.ContainsFunc(s.Sources, func(n *Node) bool { return n.Matched })
}

// KeepPartitionCounts pins existing repartition topics to their current partition counts if their writers read a topic
// pattern. count returns 0 for a missing topic.
func (p *Plan) KeepPartitionCounts(count func(topic string) int32) {
	for _, s := range p.Subs {
		for _, n := range s.Repartitions {
			if p.ReadsPattern(s) {
				n.Twin.ExistingPartitions = count(p.RepartitionTopic(n))
			}
		}
	}
}

// addMatchedSource adds a source for topic as a parent of the pattern node.
func (p *Plan) addMatchedSource(pattern *Node, topic string) {
	n := *pattern
	n.ID, n.Name, n.Topic, n.Matched, n.Pattern = len(p.Nodes), topic, topic, true, nil
	n.Reader = pattern.Pattern.Open(&n)
	pattern.Parents = append(pattern.Parents, &n)
	p.Nodes, p.Names = append(p.Nodes, &n), append(p.Names, topic)
}
