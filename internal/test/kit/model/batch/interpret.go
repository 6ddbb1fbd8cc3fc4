package batch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/test/kit/model"
)

// A Result is what a job must do.
type Result struct {
	Sinks map[int]Sink // by node
	Late  int64        // the count of records dropped as late, in the job after the last Cut; -1 if it is undefined
	Sizes []int        // by node: how many records or changes it emits at least; an estimate before an Unmodeled sink
	Order []Input      // the input in the order in which a task reads it if all of it is available

	timelines map[*vertex]*timeline // nil if the job has no deadlines
}

// An interpreter evaluates the nodes of one job on demand.
type interpreter struct {
	*Job
	layout  *layout
	flows   map[int]flow
	sizes   []int
	late    int64
	vagueAt bool  // a late count is undefined
	highest int64 // no watermark exceeds it before the ending
	slack   int64 // a further delay that any operator may have

	timelines map[*vertex]*timeline
	limit     Limit // of the inputs of the node that is being evaluated
}

// undefined is the panic that ends an evaluation.
type undefined string

// require ends the evaluation unless a condition for a defined result holds.
func require(ok bool, reason string) {
	if !ok {
		panic(undefined(reason))
	}
}

// whyUndefined runs an evaluation, and returns the reason for which it has ended early, if it has.
func whyUndefined(evaluate func()) (reason string) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case undefined:
			reason = string(p)
		default:
			panic(p)
		}
	}()
	evaluate()
	return ""
}

// Interpret computes the result of a job.
func Interpret(job *Job) (result Result, err error) {
	it := newInterpreter(job, job.Sinks(), make([]int, len(job.Nodes)))
	if reason := whyUndefined(func() { result = it.result() }); reason != "" {
		return result, fmt.Errorf("%w: %s", ErrUndefined, reason)
	}
	return result, nil
}

func (it *interpreter) result() Result {
	require(!it.Ordered || !slices.ContainsFunc(it.Nodes, func(n Node) bool { return n.Early }), "an early topic is out of order")
	require(!it.Rescaled || it.canRescale(), "keys move to other tasks than their records"+afterLimit+string(byRescaling))
	result := Result{Sinks: map[int]Sink{}, Sizes: it.sizes, Order: it.inReadOrder()}
	for _, i := range it.Sinks() {
		result.Sinks[i] = it.sink(i)
	}
	if result.Late = it.late; it.vagueAt {
		result.Late = -1
	}
	if it.hasDeadlines() {
		result.timelines = it.timelines
	}
	return result
}

func newInterpreter(job *Job, sinks, sizes []int) *interpreter {
	it := &interpreter{Job: job, layout: job.layoutOf(sinks), flows: map[int]flow{}, sizes: sizes, highest: model.None}
	it.timelines = map[*vertex]*timeline{}
	var reach int64
	for _, n := range job.Nodes {
		reach += (n.A+1)*(n.B+1) + n.Grace
	}
	for _, in := range job.Records {
		it.highest = max(it.highest, in.Time-job.Nodes[in.Source].A)
	}
	if job.has(Cut) { // its records have the times of results, and of tombstones
		it.highest += 2 * reach
		if slices.ContainsFunc(job.Records, func(in Input) bool { return in.Deleted && job.Nodes[in.Source].Timestamps }) {
			it.highest = LoadTime + reach
		}
	}
	if job.has(JoinTable) { // a table with a TTL takes on the delay of the streams that look it up
		it.slack = reach
	}
	return it
}

func (j *Job) has(op Op) bool {
	return slices.ContainsFunc(j.Nodes, func(n Node) bool { return n.Op == op })
}

// flow returns the output of node i.
func (it *interpreter) flow(i int) flow {
	if f, ok := it.flows[i]; ok {
		return f
	}
	var f flow
	switch n := it.Nodes[i]; {
	case n.Op == Cut:
		f = it.cut(i, n)
	case n.In == nil:
		f = it.source(i, n)
	default:
		f = it.output(i, it.atBothBounds(i, n))
	}
	it.flows[i] = f
	it.sizes[i] = len(slices.DeleteFunc(slices.Clone(f.records), func(r record) bool { return r.optional }))
	return f
}

// atBothBounds evaluates a node with the highest and the lowest carried watermarks that its input may have.
func (it *interpreter) atBothBounds(i int, n Node) flow {
	var high, low []flow
	isVague := false
	for slot := range n.In {
		f := it.input(i, slot)
		high, f.records = append(high, f), slices.Clone(f.records)
		for k := range f.records {
			if f.records[k].vague {
				f.records[k].carried, isVague = model.None, true
			}
		}
		low = append(low, f)
	}
	it.limit = cmp.Or(high[0].limit, high[len(high)-1].limit)
	defer it.nameLimit()
	before := it.late
	out := it.apply(i, n, high)
	if !isVague {
		return out
	}
	late := it.late
	it.late = before
	other := it.apply(i, n, low)
	it.vagueAt = it.vagueAt || it.late != late
	require(slices.EqualFunc(out.records, other.records, func(a, b record) bool { return a.Record == b.Record }),
		"a carried watermark that depends on commit timing decides a result")
	for k := range out.records {
		out.records[k].vague = out.records[k].vague || out.records[k].carried != other.records[k].carried
	}
	return out
}

// afterLimit separates a reason from its limit.
const afterLimit = ", after "

// nameLimit adds the limit of the order to the reason for which an evaluation has ended.
func (it *interpreter) nameLimit() {
	p := recover()
	if reason, ok := p.(undefined); ok && it.Ordered && it.limit != "" {
		p = reason + afterLimit + undefined(it.limit)
	}
	if p != nil {
		panic(p)
	}
}

func (it *interpreter) apply(i int, n Node, in []flow) flow {
	switch n.Op {
	case Filter, Map, TryMap, FlatMap, DeleteWhen, Peek, Split, Rekey, Repartition, MapAsync, MapDurable:
		return stateless(n, in[0])
	case Merge:
		return merge(i, in)
	case Deduplicate, LatestVersion, Newest, ProcessState, Forever:
		return it.keyed(n, in[0])
	case ProcessTimer:
		return it.timers(i, n, in[0])
	case Watchdog:
		return it.watchdog(in[0], n.A)
	case SortByTime:
		return it.sortByTime(i, n, in[0])
	case Join:
		return it.join(i, n, in)
	case JoinAsOf:
		return it.joinAsOf(i, n, in)
	case JoinTable, JoinGlobal:
		return it.lookUp(n, in[0], in[1])
	case ToTable:
		return toTable(in[0], n.A)
	case Aggregate:
		return aggregate(n, merge(i, in))
	case TableFilter, TableMap:
		return derive(n, in[0])
	case TableJoin, JoinForeign:
		return it.joinTables(n, in)
	case GroupTable:
		return it.groupTable(n, in[0])
	case Top:
		return it.top(n, in[0])
	case Changes:
		return it.changes(n, in[0])
	case Updates, Every:
		return it.updateStream(n, in[0])
	}
	return it.window(i, n, merge(i, in))
}

// closed appends a result that is emitted when the watermark of f reaches deadline, unless it never does.
func (it *interpreter) closed(list []record, r record, f flow, deadline int64) []record {
	r.at = it.firing(f, r.Key, deadline, beforeAll)
	if it.Ending != Idle {
		return append(list, r)
	}
	if deadline > it.highest-f.delay {
		return list
	}
	r.optional = deadline > f.reached[it.Partition(r.Key)]-f.delay-it.slack
	return append(list, r)
}

// exact returns the records of a flow for an operator that depends on each of them.
func exact(f flow) []record {
	require(!f.loose, "an operator depends on intermediate table updates")
	return certain(f)
}

func certain(f flow) []record {
	require(!slices.ContainsFunc(f.records, func(r record) bool { return r.optional }), "an operator depends on a window that may stay open")
	return f.records
}

// ordered returns the records of each key for an operator that depends on their order.
func ordered(records []record) [][]record {
	groups := byKey(records)
	require(!slices.ContainsFunc(groups, func(g []record) bool { return !inOneLane(g) }), "an operator depends on the order across partitions")
	return groups
}
