package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A ForeignKey says which row of another table a row refers to. One with a second
// result returns false for rows that refer to none.
type ForeignKey[V, K2 any] interface {
	func(V) K2 | func(V) (K2, bool)
}

// JoinForeign pairs each row with the row of other that its foreign key fk points
// at. The result has t's keys; it has a row where the row that is referred to is
// there. Its time is the later of theirs, its headers are t's row's. fk and f must
// give the same result for the same row.
//
// The tables need not be partitioned alike: rows of t are sent through the topic
// called name-right to the tasks of other, and from there through name-answers to
// the task that keeps the result, which is told by name-left of rows that refer
// elsewhere or have gone. The result is kept in the store called name; name-sent,
// name-subscribers and name-seen are stores as well. A row that is changed to refer
// to another stays in the result as it was until the other has answered, and then
// changes once. other may be t itself. The result may not be joined by
// primary key with t: let one go through a topic of its own first (Updates,
// Repartition, ToTable).
//
// A change of other changes all rows that refer to it, in one step: a row that is
// referred to by very many should change seldom.
func (t Table[K, V]) JoinForeign[K2, V2, R any, F ForeignKey[V, K2]](name string, other Table[K2, V2], fk F, f func(V, V2) R) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r V2) R { return f(l.Value, r) }
	joiner := operator.Joiner[operator.KeyedEntry[K, V], V2, R]{Pair: pair}
	return joinForeign(t, other, "join-foreign", name, fk, f, refersByValue[K, V, K2](fk), joiner)
}

// LeftJoinForeign is JoinForeign that keeps rows which refer to none, or to one
// that is not there, with nil.
func (t Table[K, V]) LeftJoinForeign[K2, V2, R any, F ForeignKey[V, K2]](
	name string, other Table[K2, V2], fk F, f func(V, *V2) R,
) Table[K, R] {
	pair := func(l operator.KeyedEntry[K, V], r *V2) R { return f(l.Value, r) }
	return joinForeign(t, other, "left-join-foreign", name, fk, f, refersByValue[K, V, K2](fk), leftJoiner(pair))
}

// refers is a ForeignKey as operators call it.
func refers[V, K2 any](fk any) func(V) (K2, bool) {
	if f, ok := fk.(func(V) K2); ok {
		return func(v V) (K2, bool) { return f(v), true }
	}
	return fk.(func(V) (K2, bool))
}

// refersByValue is what rows refer to, by a ForeignKey of their values.
func refersByValue[K, V, K2 any](fk any) func(operator.KeyedEntry[K, V]) (K2, bool) {
	f := refers[V, K2](fk)
	return func(r operator.KeyedEntry[K, V]) (K2, bool) { return f(r.Value) }
}

// A foreignJoin is the description of a join by a foreign key: three operators,
// and the topics between them.
type foreignJoin[K, V, K2, V2, O any] struct {
	top    *Topology
	name   string
	left   Table[K, V]
	right  Table[K2, V2]
	refers func(operator.KeyedEntry[K, V]) (K2, bool)
	joiner operator.Joiner[operator.KeyedEntry[K, V], V2, O]

	sent, subscribers, seen, result *graph.Node
	out                             *tableOutlets[K, O]
}

func joinForeign[K, V, K2, V2, O any](
	left Table[K, V], right Table[K2, V2], op, name string, fk, user any,
	refers func(operator.KeyedEntry[K, V]) (K2, bool), joiner operator.Joiner[operator.KeyedEntry[K, V], V2, O],
) Table[K, O] {
	top := left.h.top
	j := &foreignJoin[K, V, K2, V2, O]{top: top, name: name, left: left, right: right, refers: refers, joiner: joiner}
	j.sent = stateful[K, int64](top, op, name+"-sent", keyValue, "", left.out.node, nil)
	given(top, j.sent, fk, user)
	if name == "" {
		top.graph.Fail(j.sent, graph.ValidName(name))
	}
	if left.out.stay != nil || right.out.stay != nil {
		top.graph.Fail(j.sent, errWindowsForeign)
	}
	toRight := &outlet[K2, operator.Subscription[V]]{node: j.sent}
	toResult := &outlet[K, operator.Report[O]]{node: j.sent}
	j.attachLeft(toRight, toResult)
	if right.h.top != top {
		top.graph.Fail(j.sent, errOtherTopology)
		j.sent.Use()
		return Table[K, O]{h: handle[K, O]{top: top}, out: stored[K, O](top, j.sent)}
	}

	subscriptions := repartitionAs(handle[K2, operator.Subscription[V]]{top: top, at: toRight}, name+"-right", nil, j.subscriptionSerde)
	in := subscriptions.at.node
	placeAs(in, right.out.node)
	placeAs(in.Twin, right.out.node)
	j.subscribers = stateful[K2, V](top, op+"-subscribers", name+"-subscribers", state.Processing, "", in, nil)
	meets(j.subscribers, right.out.node)
	answers := &outlet[K, operator.Report[O]]{node: j.subscribers}
	j.attachRight(subscriptions.at, answers)

	told := repartitionAs(handle[K, operator.Report[O]]{top: top, at: toResult}, name+"-left", nil, j.reportSerde)
	answered := repartitionAs(handle[K, operator.Report[O]]{top: top, at: answers}, name+"-answers", nil, j.reportSerde)
	place(answered.at.node, told.at.node.Partitioner)
	j.seen = stateful[K, int64](top, op+"-seen", name+"-seen", keyValue, "", told.at.node, nil)
	j.result = stateful[K, O](top, op+"-result", name, keyValue, "", j.seen, nil)
	meets(j.result, answered.at.node)
	j.result.Unused = "nothing reads the table: follow it with Updates, and To"
	j.result.Shown = operator.ResultIn
	j.out = stored[K, O](top, j.result)
	j.attachResult(told.at, answered.at)
	return Table[K, O]{h: handle[K, O]{top: top}, out: j.out}
}

// meets lets what comes out of another node come into n as well.
func meets(n, other *graph.Node) {
	n.Parents = append(n.Parents, other)
	other.Use()
}

// placeAs places the keys of a topic as those of a table.
func placeAs(n, table *graph.Node) {
	n.InnerKey = table.InnerKey
	for len(table.Parents) > 0 {
		table = table.Parents[0]
	}
	if n.Partitioner = table.Partitioner.Base(); n.InnerKey {
		n.Partitioner |= flow.InnerKey
	}
	if table.Own != nil && !table.Own.Scatters {
		n.Own = table.Own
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

// attachLeft lets the operator of left rows hear of them.
func (j *foreignJoin[K, V, K2, V2, O]) attachLeft(
	toRight *outlet[K2, operator.Subscription[V]], toResult *outlet[K, operator.Report[O]],
) {
	attach(j.left.out.listen(), j.sent, func(t *flow.Task) (flow.Push[K, operator.Change[V]], error) {
		subscribe, err := toRight.build(t)
		if err != nil {
			return nil, err
		}
		tell, err := toResult.build(t)
		if err != nil {
			return nil, err
		}
		s, err := spec[K, V, int64](j.top, t, j.sent, operator.Fold[V, int64]{})
		foreign, kerr := serdeOf[K2](j.top)
		if err := errors.Join(err, kerr); err != nil {
			return nil, err
		}
		return operator.ForeignLeft[K, V, K2, O]{
			Spec: s, Foreign: foreign, Refers: j.refers, Alone: j.joiner.Left, Subscribe: subscribe, Tell: tell,
		}.Open(t)
	})
}

// attachRight lets the operator of right rows hear of them, and of those that refer
// to them.
func (j *foreignJoin[K, V, K2, V2, O]) attachRight(
	subscriptions *outlet[K2, operator.Subscription[V]], answers *outlet[K, operator.Report[O]],
) {
	n, right := j.subscribers, j.right.out
	check := n.Check
	n.Check = func(n *graph.Node) error {
		err := check(n)
		if right.node.KeyChanged {
			err = errors.Join(err, errKeyChanged)
		}
		if value, verr := valueSerdeOf[V](j.top); verr == nil {
			n.Store.Value = ""
			operator.DescribeSubscribers(n.Store, value)
		}
		return err
	}
	build := func(t *flow.Task) (*operator.ForeignRight[K, V, K2, V2, O], error) {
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
				Node: int32(n.ID), Policy: n.Policy, Descriptor: *n.Store, Key: key, Hold: t.Holds[n.ID],
			},
			Left: left, Value: value, Right: right.view(t, operator.Told), Joiner: j.joiner, Answer: answer,
		}
		return op.Open(t)
	}
	attachInput(subscriptions, n, build, func(op *operator.ForeignRight[K, V, K2, V2, O]) flow.Push[K2, operator.Subscription[V]] {
		return op.PushLeft
	})
	attachInput(right.listen(), n, build, func(op *operator.ForeignRight[K, V, K2, V2, O]) flow.Push[K2, operator.Change[V2]] {
		return op.PushRight
	})
}

// attachResult lets the operator that keeps results hear of left rows, and of
// answers.
func (j *foreignJoin[K, V, K2, V2, O]) attachResult(told, answered *outlet[K, operator.Report[O]]) {
	n := j.result
	check := n.Check
	n.Check = func(n *graph.Node) error {
		err := check(n)
		if value, verr := valueSerdeOf[O](j.top); verr == nil {
			n.Store.Value = serde.Describe(operator.AnsweredSerde[O]{Value: value})
		}
		return err
	}
	build := func(t *flow.Task) (*operator.ForeignResult[K, O], error) {
		s, err := spec[K, O, O](j.top, t, n, operator.Fold[O, O]{})
		if err != nil {
			return nil, err
		}
		if s.Updates, s.Changes, err = j.out.build(t); err != nil {
			return nil, err
		}
		return operator.NewForeignResult(t, s, j.seen.ID, *j.seen.Store)
	}
	attachInput(told, n, build, func(op *operator.ForeignResult[K, O]) flow.Push[K, operator.Report[O]] { return op.PushLeft })
	attachInput(answered, n, build, func(op *operator.ForeignResult[K, O]) flow.Push[K, operator.Report[O]] { return op.PushAnswer })
}
