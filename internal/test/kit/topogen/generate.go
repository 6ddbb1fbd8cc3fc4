package topogen

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
)

const (
	maxDepth      = 6 // operators on a path, after the source
	maxSources    = 4
	sourceRecords = 24 // at most, in the first attempt
	firstTime     = 1000
	week          = 7 * 24 * 3600 * 1000
)

// A generator builds one case node by node, and keeps a node only if the result stays defined.
type generator struct {
	Case
	rng     *rand.Rand
	records int   // per source, at most
	keys    int64 // distinct keys in the input
	skew    int64 // by which all partitions but the first are ahead

	observe func(Case, error) // if set, it receives each job that is tried, with the reason for rejecting it
}

// Generate returns the case of a seed. It contains the pair of operators number seed modulo the number of [Pairs], unless no
// attempt gave that pair a defined result.
func Generate(seed uint64) Case { return generate(seed, Pairs(), (*generator).chooseConditions) }

var dropRepetitions = []batch.Op{batch.Deduplicate, batch.LatestVersion, batch.Newest, batch.Table, batch.ToTable}

// GenerateAtLeastOnce is like Generate, for jobs without transactions in which a lost record can be told from a repeated one.
func GenerateAtLeastOnce(seed uint64) Case {
	pairs := slices.DeleteFunc(slices.Clone(Pairs()), func(p Pair) bool { return !batch.DefinedAtLeastOnce(p.From, p.To) })
	if batch.Mix(int64(seed), 0)%2 == 0 { // these pairs are few, but the likeliest to lose a record
		pairs = slices.DeleteFunc(pairs, func(p Pair) bool { return !slices.Contains(dropRepetitions, p.From) })
	}
	return generate(seed, pairs, func(g *generator, seed uint64) {
		g.chooseConditions(seed)
		g.AtLeastOnce, g.Crash = true, true
		// The input arrives in parts, between runs. An idle timeout would make the later ones late, and a topic is compacted only once.
		g.Live, g.Compacted = false, false
		if g.GoesIdle() {
			g.Ending = batch.Heartbeat
		}
	})
}

func generate(seed uint64, pairs []Pair, chooseConditions func(g *generator, seed uint64)) Case {
	rng := rand.New(rand.NewPCG(seed, 0))
	pair := pairs[seed%uint64(len(pairs))]
	for attempt := 0; ; attempt++ {
		// With fewer records per key, fewer results depend on order or on commit timing.
		g := &generator{rng: rng, records: max(2, sourceRecords-attempt), keys: pick[int64](rng, 1, 2, 3, 6, 6+int64(min(attempt, 18)))}
		chooseConditions(g, seed)
		if attempt%2000 == 1999 {
			pair = pairs[rng.IntN(len(pairs))]
		}
		if g.around(pair) {
			return g.Case
		}
	}
}

func (g *generator) chooseConditions(seed uint64) {
	g.Partitions = pick(g.rng, 1, 2, 3, 3)
	g.Ending = pick(g.rng, batch.Heartbeat, batch.Heartbeat, batch.Heartbeat, batch.Bounded, batch.Bounded,
		batch.Idle, batch.Idle, batch.Advance)
	g.Conditions = Conditions{
		Live: !g.GoesIdle() && g.oneIn(3), Transactional: g.oneIn(2), Aborted: g.oneIn(4), Compacted: g.oneIn(4), Skipped: g.oneIn(4),
		Distant: g.oneIn(3), Crash: g.oneIn(4), Workers: pick(g.rng, 1, 1, 2), Seed: seed,
		Commits: time.Millisecond * pick[time.Duration](g.rng, 2, 10, 100, 100, 500, 3000), Kafka3: seed%3 == 0, ShortQueues: seed%5 < 2,
		Combining: Combining(batch.Mix(int64(seed), 2) % 3),
	}
	if g.Compacted = g.Compacted && !g.Live; g.oneIn(4) || g.Ending == batch.Advance && g.oneIn(2) {
		g.skew = week
	}
}

// around builds a job in which the pair's operators are adjacent, and reports whether it succeeded.
func (g *generator) around(pair Pair) bool {
	from := g.extend(pair.From, -1, -1)
	if from < 0 {
		return false
	}
	var slots []int
	for slot, kind := range pair.To.Inputs() {
		if kind == pair.From.Output() {
			slots = append(slots, slot)
		}
	}
	last := g.extend(pair.To, pick(g.rng, slots...), from)
	if last < 0 {
		return false
	}
	if g.Ordered {
		last = g.exposeOrder(last)
	}
	for range g.rng.IntN(7) {
		if g.oneIn(3) { // fan-out
			last = g.rng.IntN(len(g.Nodes))
		}
		if next := g.follow(last); next >= 0 {
			last = next
		}
	}
	if g.Ending == batch.Advance && g.skew > 0 {
		g.crossClocks(last)
	}
	for range pick(g.rng, 0, 0, 1, 2) {
		g.insert(pick(g.rng, batch.Repartition, batch.MapDurable, batch.MapDurable, batch.Cut), from)
	}
	_, err := g.Expect()
	return err == nil
}

// crossClocks sends the results of a window to another window behind a repartition, as far as the result stays defined. Results
// that the clock produces in an old partition then meet those of a recent one, which random chains rarely achieve.
func (g *generator) crossClocks(node int) {
	for _, op := range []batch.Op{pick(g.rng, batch.Windows...), batch.Repartition, pick(g.rng, batch.Windows...)} {
		if node < 0 || g.Nodes[node].Op.Output() != batch.KindStream {
			return
		}
		node = g.extend(op, 0, node)
	}
}

// follow adds a random consumer of a node, and returns it or -1.
func (g *generator) follow(node int) int {
	ops := slices.DeleteFunc(slices.Clone(Ops), func(op batch.Op) bool {
		return op.Inputs() == nil || op.Inputs()[0] != g.Nodes[node].Op.Output()
	})
	if len(ops) == 0 {
		return -1
	}
	return g.extend(pick(g.rng, ops...), 0, node)
}

// extend adds a node whose input number slot is the given node, with whatever other inputs it needs. If the node would emit
// nothing, or the result would be undefined, it leaves the job as it was and returns -1.
func (g *generator) extend(op batch.Op, slot, node int) int {
	for range 3 {
		before := g.clone()
		if i := g.add(op, slot, node); i >= 0 && g.depth(i) <= g.depthLimit() && g.emits(i) {
			return i
		}
		g.Case = before
	}
	return -1
}

func (g *generator) emits(i int) bool {
	if g.Nodes[i].Op == batch.Global { // not a job yet
		return slices.ContainsFunc(g.Records, func(in batch.Input) bool { return in.Source == i })
	}
	want, err := g.Expect()
	if g.observe != nil {
		g.observe(g.Case, err)
	}
	return err == nil && want.Sizes[i] > 0
}

func (g *generator) add(op batch.Op, slot, node int) int {
	n, kinds := g.randomNode(op), op.Inputs()
	if (op == batch.Aggregate || slices.Contains(batch.Windows, n.Window())) && g.oneIn(4) { // a cogroup
		kinds = append(kinds, batch.KindStream)
	}
	for i, kind := range kinds {
		in := node
		if i != slot {
			in = g.input(kind, i > 0 && op == batch.JoinTable)
		}
		if in < 0 {
			return -1
		}
		n.In = append(n.In, in)
	}
	if g.Nodes = append(g.Nodes, n); kinds == nil {
		g.addRecords(len(g.Nodes) - 1)
	}
	return len(g.Nodes) - 1
}

// input returns an existing or new node of a kind, or -1.
func (g *generator) input(kind batch.Kind, isLookedUp bool) int {
	var existing []int
	for i, n := range g.Nodes {
		if n.Op.Output() == kind {
			existing = append(existing, i)
		}
	}
	if len(existing) > 0 && (g.oneIn(3) || g.Count(batch.Stream, batch.Table) >= maxSources) {
		return pick(g.rng, existing...)
	}
	switch {
	case kind == batch.KindGlobal:
		return g.add(batch.Global, -1, -1)
	case kind == batch.KindTable && g.oneIn(2):
		return g.add(batch.Table, -1, -1)
	}
	node := g.add(batch.Stream, -1, -1)
	if isLookedUp && !g.Ordered && !g.GoesIdle() && g.oneIn(2) {
		g.Nodes[node].Early = true
	}
	for range pick(g.rng, 0, 0, 1, 2) {
		if next := g.follow(node); next >= 0 && g.Nodes[next].Op.Output() == batch.KindStream {
			node = next
		}
	}
	if g.Ordered && g.oneIn(2) {
		node = g.add(batch.Rekey, 0, node)
	}
	if kind == batch.KindTable {
		return g.add(pick(g.rng, batch.ToTable, batch.ToTable, batch.Aggregate), 0, node)
	}
	return node
}

// insert puts an operator that changes no record on a random edge that does not start at the node keep.
func (g *generator) insert(op batch.Op, keep int) {
	to := g.rng.IntN(len(g.Nodes))
	if g.Nodes[to].In == nil {
		return
	}
	slot := g.rng.IntN(len(g.Nodes[to].In))
	from, c := g.Nodes[to].In[slot], g.clone()
	if from == keep || g.Nodes[from].Op.Output() != batch.KindStream {
		return
	}
	n := g.randomNode(op)
	n.In = []int{from}
	c.renumber(func(i int) int {
		if i >= to {
			return i + 1
		}
		return i
	})
	c.Nodes = slices.Insert(c.Nodes, to, n)
	c.Nodes[to+1].In[slot] = to
	if _, err := c.Expect(); err == nil {
		g.Case = c
	}
}

// renumber replaces each reference to a node.
func (c *Case) renumber(to func(int) int) {
	for _, n := range c.Nodes {
		for k := range n.In {
			n.In[k] = to(n.In[k])
		}
	}
	for i := range c.Records {
		c.Records[i].Source = to(c.Records[i].Source)
	}
}

func (c Case) depth(i int) (d int) {
	for _, in := range c.Nodes[i].In {
		d = max(d, c.depth(in)+1)
	}
	return d
}

func (g *generator) randomNode(op batch.Op) batch.Node {
	n := batch.Node{Op: op, Form: g.rng.IntN(60)}
	of := func(values ...int64) int64 { return pick(g.rng, values...) }
	switch op {
	case batch.Stream, batch.Table:
		n.A, n.Timestamps, n.Early = of(0, 0, 3, 10), g.oneIn(3), !g.GoesIdle() && g.oneIn(8)
	case batch.Cut:
		n.A = of(0, 10, 100)
	case batch.Split, batch.Changes:
		n.Variant = g.rng.IntN(2)
	case batch.Rekey:
		n.A = of(1, 3, 6)
	case batch.Deduplicate, batch.Newest, batch.ProcessTimer, batch.Every:
		n.A = of(4, 12, 30)
	case batch.ProcessState, batch.ToTable:
		n.A = of(0, 0, 5, 20)
	case batch.LatestVersion, batch.Aggregate:
		n.A, n.Variant = of(0, 0, 5, 20), g.rng.IntN(2)
	case batch.Forever:
		n.A, n.Variant = of(1, 2, 3), g.rng.IntN(2)
	case batch.Join:
		n.A, n.B, n.Grace = of(0, 3, 10), of(0, 3, 10), of(0, 0, 5)
		n.Variant = pick(g.rng, 0, batch.KeepLeft, batch.KeepLeft|batch.KeepRight)
		if n.Variant != 0 && g.oneIn(3) {
			n.Variant |= batch.Where
		}
		if g.oneIn(4) {
			n.Variant |= batch.KeepTime
		} else if n.Variant == 0 && g.oneIn(3) {
			n.Variant = batch.Unbounded
		}
	case batch.SortByTime:
		n.Grace, n.Variant = of(0, 0, 3, 15), pick(g.rng, 0, 0, 0, 1)
	case batch.Top:
		n.A, n.Variant = of(1, 3, 6), g.rng.IntN(6)
	case batch.JoinAsOf:
		n.A, n.Grace, n.Variant = of(1, 5, 20), of(0, 0, 5), g.rng.IntN(2)
	case batch.JoinTable:
		n.Variant = g.rng.IntN(2)
	case batch.JoinGlobal, batch.JoinForeign, batch.GroupTable:
		n.A, n.Variant = of(1, 3, 6), g.rng.IntN(2)
	case batch.TableJoin:
		n.Variant = pick(g.rng, 0, batch.KeepLeft, batch.KeepLeft|batch.KeepRight)
	case batch.Late, batch.WindowUpdates:
		n.Variant = g.rng.IntN(len(batch.Windows))
	case batch.ByWindow:
		n.Variant = g.rng.IntN(3) // the others are assembled when they close
	}
	switch n.Window() {
	case batch.Tumbling, batch.Session, batch.Sliding:
		n.A, n.Grace = of(2, 5, 10, 25), of(0, 0, 3, 15)
	case batch.Hopping, batch.Cumulative:
		n.A, n.B, n.Grace = of(2, 3), of(3, 5, 10), of(0, 0, 3, 15)
	}
	if slices.Contains(batch.Windows, op) && g.oneIn(3) {
		n.Variant = 1
	}
	if g.Ordered {
		return g.forOrderedJob(n)
	}
	return n
}

// addRecords generates the input of a source: mostly in order, with some records far behind, and with gaps.
func (g *generator) addRecords(source int) {
	n, now := g.Nodes[source], int64(firstTime)
	isCompacted, disorder := g.Compacted && n.Op != batch.Stream, pick[int64](g.rng, 0, 0, 4, 40)
	for range g.rng.IntN(g.records) + 1 {
		now += pick[int64](g.rng, 0, 1, 1, 2, 3, 5, 8, 40)
		in := batch.Input{Source: source, Key: batch.Key(g.rng.Int64N(g.keys)), Time: now, Payload: g.rng.Int64N(1000), Deleted: g.oneIn(12)}
		if disorder > 0 && g.oneIn(4) {
			in.Time -= g.rng.Int64N(disorder)
		}
		if g.SourcesGrow {
			now++
			in.Time, in.Deleted = now, in.Deleted && !n.Timestamps
		}
		if g.Partition(in.Key) > 0 {
			in.Time += g.skew
		}
		if g.Recent {
			in.Time = recentStart + (in.Time-firstTime)*recentUnit
		}
		if !isCompacted || !slices.ContainsFunc(g.Records, func(o batch.Input) bool { return o.Source == source && o.Key == in.Key }) {
			g.Records = append(g.Records, in)
		}
	}
}

func (g *generator) oneIn(n int) bool { return g.rng.IntN(n) == 0 }

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }
