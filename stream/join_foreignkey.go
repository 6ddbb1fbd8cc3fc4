package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// ForeignKey is the type constraint for a join's key extractor, which returns the key to look up in the other table.
// The extractor is either a func(V) K2, or a func(V) (K2, bool) that returns false if the value has no foreign key.
type ForeignKey[V, K2 any] interface {
	func(V) K2 | func(V) (K2, bool)
}

// JoinForeign is an inner foreign-key join: it joins each row of t with the row of other whose key fk returns. A result
// has the key and headers of the row of t, and the later timestamp of the two rows. fk and f must be deterministic.
// other may be t itself.
//
// The tables need not be co-partitioned. The join uses three repartition topics: name-right sends rows of t to the
// tasks of other, name-answers carries the responses to the task that stores the result, and name-left notifies that
// task of changed foreign keys and deleted rows. The result is kept in the state store called name; name-sent,
// name-subscribers and name-seen are auxiliary stores.
//
// When the foreign key of a row changes, the old result remains until the response arrives, and is then updated once. A
// change to a row of other updates all rows that reference it in one step, so heavily referenced rows should change
// rarely.
//
// To join the result with t by primary key, first pass one of them through a topic with Updates, Repartition and
// ToTable.
//
// If a row is deleted or fk fails for it, its result is deleted with one tombstone. If f fails, the row has no result and
// the failure is counted. Unchanged results are not emitted. A result's timestamp is never earlier than the triggering
// change or the previous result.
func (t Table[K, V]) JoinForeign[K2, V2, R any, F ForeignKey[V, K2]](name string, other Table[K2, V2], fk F, f func(V, V2) R) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r V2) R { return f(l.Value, r) }
	joiner := operator.Joiner[operator.KeyedEntry[K, V], V2, R]{Pair: pair}
	return joinForeign(t, other, graph.OpJoinForeign, name, fk, f, foreignKeyOfValue[K, V, K2](fk), joiner)
}

// LeftJoinForeign is a left foreign-key join: it joins each row of t with the row of other whose key fk returns. f
// computes the result from both values, and receives nil if the row of t has no foreign key or no match.
//
// The result is kept in the state store called name, which also prefixes the join's repartition topics. fk and f must
// be deterministic. See [Table.JoinForeign] for details.
func (t Table[K, V]) LeftJoinForeign[K2, V2, R any, F ForeignKey[V, K2]](
	name string, other Table[K2, V2], fk F, f func(V, *V2) R,
) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r *V2) R { return f(l.Value, r) }
	return joinForeign(t, other, graph.OpLeftJoinForeign, name, fk, f, foreignKeyOfValue[K, V, K2](fk), leftJoiner(pair))
}

// foreignKeyFunc converts either form of ForeignKey to the two-result form.
func foreignKeyFunc[V, K2 any](fk any) func(V) (K2, bool) {
	if f, ok := fk.(func(V) K2); ok {
		return func(v V) (K2, bool) { return f(v), true }
	}
	return fk.(func(V) (K2, bool))
}

// foreignKeyOfValue adapts a ForeignKey over values to table rows.
func foreignKeyOfValue[K, V, K2 any](fk any) func(operator.KeyedEntry[K, V]) (K2, bool) {
	f := foreignKeyFunc[V, K2](fk)
	return func(r operator.KeyedEntry[K, V]) (K2, bool) { return f(r.Value) }
}

// foreignJoin builds a foreign-key join: three operators (left, right and result) connected by repartition topics.
type foreignJoin[K, V, K2, V2, O any] struct {
	top        *Topology
	name       string
	left       Table[K, V]
	right      Table[K2, V2]
	foreignKey func(operator.KeyedEntry[K, V]) (K2, bool)
	joiner     operator.Joiner[operator.KeyedEntry[K, V], V2, O]

	sent, subscribers, seen, result *graph.Node
	out                             *tableOutlets[K, O]
}

func joinForeign[K, V, K2, V2, O any](
	left Table[K, V], right Table[K2, V2], ops graph.ForeignJoinOps, name string, fk, user any,
	foreignKey func(operator.KeyedEntry[K, V]) (K2, bool), joiner operator.Joiner[operator.KeyedEntry[K, V], V2, O],
) Table[K, O] {
	top := left.h.top
	j := &foreignJoin[K, V, K2, V2, O]{top: top, name: name, left: left, right: right, foreignKey: foreignKey, joiner: joiner}
	j.sent = top.addStateful(typeOf[K](), typeOf[int64](), ops.Sent, name+"-sent", keyValueKind, "", graph.SentKeys, left.out.node, nil)
	requireFuncs(top, j.sent, fk, user)
	if name == "" {
		top.graph.Fail(j.sent, graph.ValidName(name))
	}
	if left.out.retention != nil || right.out.retention != nil {
		top.graph.Fail(j.sent, errWindowedForeignKeyJoin)
	}
	toRight := &outlet[K2, operator.Subscription[V]]{node: j.sent}
	toResult := &outlet[K, operator.Report[O]]{node: j.sent}
	j.attachLeft(toRight, toResult)
	if right.h.top != top {
		top.graph.Fail(j.sent, errOtherTopology)
		j.sent.Use()
		return Table[K, O]{h: handle[K, O]{top: top}, out: storedOutlets[K, O](top, j.sent)}
	}

	subscriptions := repartitionAs(handle[K2, operator.Subscription[V]]{top: top, at: toRight}, name+"-right", nil,
		graph.SubscriptionWrapper, typeOf[V](), j.subscriptionSerde)
	in := subscriptions.at.node
	copartitionWith(in, right.out.node)
	copartitionWith(in.Twin, right.out.node)
	j.subscribers = top.addStateful(typeOf[K2](), typeOf[V](), ops.Subscribers, name+"-subscribers", store.Processing, "",
		graph.ProcessorKeys, in, nil)
	addParent(j.subscribers, right.out.node)
	answers := &outlet[K, operator.Report[O]]{node: j.subscribers}
	j.attachRight(subscriptions.at, answers)

	leftUpdates := repartitionAs(handle[K, operator.Report[O]]{top: top, at: toResult}, name+"-left", nil,
		graph.ReportWrapper, typeOf[O](), j.reportSerde)
	responses := repartitionAs(handle[K, operator.Report[O]]{top: top, at: answers}, name+"-answers", nil,
		graph.ReportWrapper, typeOf[O](), j.reportSerde)
	setPartitioner(responses.at.node, leftUpdates.at.node.Partitioner)
	j.seen = top.addStateful(typeOf[K](), typeOf[int64](), ops.Seen, name+"-seen", keyValueKind, "",
		graph.SeenKeys, leftUpdates.at.node, nil)
	j.result = top.addStateful(typeOf[K](), typeOf[O](), ops.Result, name, keyValueKind, "", graph.PlainKeys, j.seen, nil)
	addParent(j.result, responses.at.node)
	j.result.Unused = "the table is never used: add Updates and To to write it to a topic"
	j.result.QueryValue = operator.ResultIn
	j.out = storedOutlets[K, O](top, j.result)
	j.attachResult(leftUpdates.at, responses.at)
	declareForeignJoin(j.sent, j.subscribers, j.seen, j.result, in, leftUpdates.at.node, responses.at.node)
	return Table[K, O]{h: handle[K, O]{top: top}, out: j.out}
}

// addParent makes other an additional input of n.
func addParent(n, other *graph.Node) {
	n.Parents = append(n.Parents, other)
	other.Use()
}

// copartitionWith gives the repartition node n the partitioner of the table's source topic.
func copartitionWith(n, table *graph.Node) {
	n.InnerKey = table.InnerKey
	for len(table.Parents) > 0 {
		table = table.Parents[0]
	}
	if n.Partitioner = table.Partitioner.Base(); n.InnerKey {
		n.Partitioner |= flow.InnerKey
	}
	if table.CustomPartitioner != nil && !table.CustomPartitioner.Scatters {
		n.CustomPartitioner = table.CustomPartitioner
	}
}

func (j *foreignJoin[K, V, K2, V2, O]) subscriptionSerde() (serde.Serde[operator.Subscription[V]], error) {
	value, err := valueSerdeOf[V](j.top)
	return operator.SubscriptionSerde[V]{Value: value}, err
}

func (j *foreignJoin[K, V, K2, V2, O]) reportSerde() (serde.Serde[operator.Report[O]], error) {
	value, err := valueSerdeOf[O](j.top)
	return operator.ReportSerde[O]{Value: value}, err
}

// attachLeft connects the left operator to the changes of the left table.
func (j *foreignJoin[K, V, K2, V2, O]) attachLeft(
	toRight *outlet[K2, operator.Subscription[V]], toResult *outlet[K, operator.Report[O]],
) {
	attach(j.left.out.subscribe(), j.sent, func(t *flow.Env) (flow.Push[K, operator.Change[V]], error) {
		subscribe, err := toRight.build(t)
		if err != nil {
			return nil, err
		}
		notify, err := toResult.build(t)
		if err != nil {
			return nil, err
		}
		s, err := operatorSpec[K, V, int64](j.top, t, j.sent, operator.Fold[V, int64]{})
		foreign, kerr := serdeOf[K2](j.top)
		if err := errors.Join(err, kerr); err != nil {
			return nil, err
		}
		return operator.ForeignLeft[K, V, K2, O]{
			Spec: s, Foreign: foreign, ForeignKey: j.foreignKey, Unmatched: j.joiner.Left, Subscribe: subscribe, Notify: notify,
		}.Open(t)
	})
}

// attachRight connects the right operator to the changes of the right table and to the subscriptions of left rows.
func (j *foreignJoin[K, V, K2, V2, O]) attachRight(
	subscriptions *outlet[K2, operator.Subscription[V]], answers *outlet[K, operator.Report[O]],
) {
	n, right := j.subscribers, j.right.out
	check := n.Check
	n.Check = func(n *graph.Node) error {
		err := check(n)
		if right.node.NeedsRepartition() {
			err = errors.Join(err, errKeyChanged)
		}
		if value, verr := valueSerdeOf[V](j.top); verr == nil {
			n.Store.Value = ""
			operator.DescribeSubscribers(n.Store, value)
		}
		return err
	}
	build := func(t *flow.Env) (*operator.ForeignRight[K, V, K2, V2, O], error) {
		answer, err := answers.build(t)
		if err != nil {
			return nil, err
		}
		key, kerr := serdeOf[K2](j.top)
		left, lerr := serdeOf[K](j.top)
		value, verr := valueSerdeOf[V](j.top)
		if err := errors.Join(kerr, lerr, verr); err != nil {
			return nil, err
		}
		op := &operator.ForeignRight[K, V, K2, V2, O]{
			Spec: operator.Spec[K2, struct{}, struct{}]{
				Node: int32(n.ID), Policy: n.Policy, Descriptor: *n.Store, Key: key, Delay: t.Delays[n.ID],
			},
			Left: left, Value: value, Right: right.view(t, operator.UntilDeleted), Joiner: j.joiner, Respond: answer,
		}
		return op.Open(t)
	}
	attachInput(subscriptions, n, build, func(op *operator.ForeignRight[K, V, K2, V2, O]) flow.Push[K2, operator.Subscription[V]] {
		return op.PushLeft
	})
	attachInput(right.subscribe(), n, build, func(op *operator.ForeignRight[K, V, K2, V2, O]) flow.Push[K2, operator.Change[V2]] {
		return op.PushRight
	})
}

// attachResult connects the result operator to the left operator's notifications and the right operator's responses.
func (j *foreignJoin[K, V, K2, V2, O]) attachResult(leftUpdates, responses *outlet[K, operator.Report[O]]) {
	n := j.result
	check := n.Check
	n.Check = func(n *graph.Node) error {
		err := check(n)
		if value, verr := valueSerdeOf[O](j.top); verr == nil {
			n.Store.Value = serde.Describe(operator.ForeignRowSerde[O]{Value: value})
		}
		return err
	}
	build := func(t *flow.Env) (*operator.ForeignResult[K, O], error) {
		s, err := operatorSpec[K, O, O](j.top, t, n, operator.Fold[O, O]{})
		if err != nil {
			return nil, err
		}
		if s.Updates, s.Changes, err = j.out.build(t); err != nil {
			return nil, err
		}
		return operator.NewForeignResult(t, s, j.seen.ID, *j.seen.Store)
	}
	attachInput(leftUpdates, n, build, func(op *operator.ForeignResult[K, O]) flow.Push[K, operator.Report[O]] { return op.PushLeft })
	attachInput(responses, n, build, func(op *operator.ForeignResult[K, O]) flow.Push[K, operator.Report[O]] { return op.PushResponse })
	n.OpenTable = openerOfLast(responses)
}
