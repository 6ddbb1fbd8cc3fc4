package assignor

import "math"

// network solves integer min-cost flow problems. The networks built by quotas have a few hundred nodes and thousands of
// arcs.
type network struct {
	arcs []arc
	out  [][]int // by node: its arcs' indexes; arc i and i^1 are each other's reverse
	dist []int64
	done []bool
}

// arc is a directed edge with a residual capacity and a cost per unit.
type arc struct {
	to       int
	capacity int
	cost     int64
}

func newNetwork(nodes int) *network {
	return &network{out: make([][]int, nodes), dist: make([]int64, nodes), done: make([]bool, nodes)}
}

// connect adds an arc and returns its index, for use with carried. Costs may be negative if the network is acyclic.
func (n *network) connect(from, to, capacity int, cost int64) int {
	i := len(n.arcs)
	n.arcs = append(n.arcs, arc{to, capacity, cost}, arc{from, 0, -cost})
	n.out[from] = append(n.out[from], i)
	n.out[to] = append(n.out[to], i+1)
	return i
}

// carried returns how many units flow through an arc.
func (n *network) carried(i int) int { return n.arcs[i^1].capacity }

// run computes a min-cost maximum flow by successive shortest paths, augmenting all paths of equal cost in one sweep.
func (n *network) run(source, sink int) {
	for n.shortestPaths(source); n.dist[sink] != math.MaxInt64; n.shortestPaths(source) {
		for sent := 1; sent > 0; {
			clear(n.done)
			sent = n.push(source, sink, math.MaxInt)
		}
	}
}

// shortestPaths computes each node's distance from source. It uses queue-based Bellman-Ford because costs may be
// negative.
func (n *network) shortestPaths(source int) {
	for i := range n.dist {
		n.dist[i] = math.MaxInt64
	}
	n.dist[source] = 0
	queued := make([]bool, len(n.out))
	for queue := []int{source}; len(queue) > 0; queue = queue[1:] {
		node := queue[0]
		queued[node] = false
		for _, i := range n.out[node] {
			a := n.arcs[i]
			if a.capacity == 0 || n.dist[node]+a.cost >= n.dist[a.to] {
				continue
			}
			n.dist[a.to] = n.dist[node] + a.cost
			if !queued[a.to] {
				queued[a.to] = true
				queue = append(queue, a.to)
			}
		}
	}
}

// push sends up to limit units from node to sink along arcs that lie on cheapest paths, and returns how many got there. A node is
// entered once per sweep, which also keeps it out of cycles that cost nothing.
func (n *network) push(node, sink, limit int) int {
	if node == sink {
		return limit
	}
	n.done[node] = true
	sent := 0
	for _, i := range n.out[node] {
		a := &n.arcs[i]
		if sent == limit {
			break
		}
		if a.capacity == 0 || n.done[a.to] || n.dist[a.to] != n.dist[node]+a.cost {
			continue
		}
		got := n.push(a.to, sink, min(limit-sent, a.capacity))
		a.capacity -= got
		n.arcs[i^1].capacity += got
		sent += got
	}
	return sent
}
