package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
)

// A diagram shows the topics, stores and table joins of a topology. Other operators are drawn as part of an edge.
type diagram struct {
	Width      float64 `json:"width"`
	Height     float64 `json:"height"`
	NodeWidth  float64 `json:"node_width"`
	NodeHeight float64 `json:"node_height"`
	Nodes      []*node `json:"nodes"`
	Edges      []*edge `json:"edges"`

	byOperator map[int]*node
}

type node struct {
	Kind     string  `json:"kind"` // source, repartition, store, join, global, sink or database
	Name     string  `json:"name"`
	Detail   string  `json:"detail,omitempty"`
	Topic    string  `json:"topic,omitempty"`
	Where    string  `json:"where"`
	Operator int     `json:"operator"`
	X        float64 `json:"x"` // top left corner
	Y        float64 `json:"y"`

	index int
}

type edge struct {
	From   int    `json:"from"` // index of a node
	To     int    `json:"to"`
	Lookup bool   `json:"lookup,omitempty"` // the target reads the table; no records flow
	Path   string `json:"path"`             // SVG path data
}

func newDiagram(t *describe.Topology) *diagram {
	d := &diagram{NodeWidth: nodeWidth, NodeHeight: nodeHeight, Edges: []*edge{}, byOperator: map[int]*node{}}
	operators := slices.Clone(t.Globals)
	for _, sub := range t.Subs {
		operators = append(operators, sub.Operators...)
	}
	byID, shared := map[int]describe.Operator{}, map[[2]string]*node{}
	for _, o := range operators {
		byID[o.ID] = o
		n := nodeOf(t, o)
		if n == nil {
			continue
		}
		// Both ends of a repartition topic are one node, and so are all sinks of a topic.
		if id := [2]string{n.Kind, o.Topic}; shared[id] != nil {
			if n = shared[id]; o.Kind == "repartition-source" {
				n.Operator = o.ID
			}
		} else {
			n.index, d.Nodes = len(d.Nodes), append(d.Nodes, n)
			if o.Topic != "" {
				shared[id] = n
			}
		}
		d.byOperator[o.ID] = n
	}
	for _, o := range operators {
		if to := d.byOperator[o.ID]; to != nil {
			d.connect(o, to, byID, map[int]bool{}, false)
		}
	}
	d.arrange()
	return d
}

// connect adds an edge to a node from each of the nearest nodes upstream of o.
func (d *diagram) connect(o describe.Operator, to *node, byID map[int]describe.Operator, seen map[int]bool, isLookup bool) {
	for i, id := range slices.Concat(o.Parents, o.Globals) {
		lookup := isLookup || i >= len(o.Parents) || (i > 0 && o.LooksUp && o.Properties.Input == graph.Lookup)
		from := d.byOperator[id]
		switch {
		case seen[id]:
		case from == nil:
			seen[id] = true
			d.connect(byID[id], to, byID, seen, lookup)
		case from != to && !slices.ContainsFunc(d.Edges, func(e *edge) bool { return e.From == from.index && e.To == to.index }):
			d.Edges = append(d.Edges, &edge{From: from.index, To: to.index, Lookup: lookup})
		}
	}
}

// nodeOf returns nil for an operator that is not drawn.
func nodeOf(t *describe.Topology, o describe.Operator) *node {
	n := &node{Name: t.DisplayName(o.Declared()), Topic: o.Topic, Where: o.Where, Operator: o.ID}
	switch {
	case o.Kind == "source":
		n.Kind, n.Name = "source", o.Topic
	case o.Kind == "repartition-sink" || o.Kind == "repartition-source":
		n.Kind, n.Name = "repartition", strings.TrimSuffix(strings.TrimPrefix(o.Topic, t.App+"-"), "-repartition")
	case o.Kind == "sink":
		n.Kind, n.Name = "sink", cmp.Or(o.Topic, "chosen per record")
		if at := slices.IndexFunc(t.Views, func(v describe.View) bool { return v.Topic != "" && v.Topic == o.Topic }); at >= 0 {
			n.Name, n.Detail = t.Views[at].Name, "Topic "+o.Topic
		}
	case o.Kind == describe.GlobalTable:
		n.Kind, n.Name = "global", o.Topic
	case o.Kind == "database":
		n.Kind = "database"
	case o.Store != nil:
		n.Kind, n.Detail = "store", cmp.Or(shortDurations.Replace(o.Store.Window), o.Op)
	case o.LooksUp || len(o.Globals) > 0:
		n.Kind = "join"
	default:
		return nil
	}
	return n
}

var shortDurations = strings.NewReplacer("h0m0s", "h", "m0s", "m", " grace", ", grace")

// A highlight lists the nodes and edges on the path of an answer, by index.
type highlight struct {
	Nodes []int `json:"nodes"`
	Edges []int `json:"edges"`
	Cause int   `json:"cause"` // the node at the end of the path; -1 if there is none
}

func (d *diagram) highlight(a explain.Answer) highlight {
	h := highlight{Nodes: []int{}, Edges: []int{}, Cause: -1}
	var to *node
	if at := slices.IndexFunc(d.Nodes, func(n *node) bool { return n.Kind == "store" && n.Name == a.Store }); at >= 0 {
		to = d.Nodes[at]
		h.Nodes = append(h.Nodes, at)
	}
	for _, step := range a.Path {
		from := d.byOperator[step.Reader]
		if from == nil {
			break
		}
		h.Nodes, h.Cause = append(h.Nodes, from.index), from.index
		if to != nil {
			for _, e := range d.route(from.index, to.index) {
				h.Edges, h.Nodes = append(h.Edges, e), append(h.Nodes, d.Edges[e].To)
			}
		}
		to = from
	}
	slices.Sort(h.Nodes)
	h.Nodes = slices.Compact(h.Nodes)
	return h
}

// route returns the edges of a shortest path within one sub-topology. There may be none: an input holds back every store of its
// task, even one that its records do not reach.
func (d *diagram) route(from, to int) []int {
	paths := map[int][]int{from: {}}
	for queue := []int{from}; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		if at != from && d.Nodes[at].Kind == "repartition" {
			continue
		}
		for i, e := range d.Edges {
			if _, seen := paths[e.To]; e.From == at && !seen {
				paths[e.To], queue = append(slices.Clone(paths[at]), i), append(queue, e.To)
			}
		}
	}
	return paths[to]
}
