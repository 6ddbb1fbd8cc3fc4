package stream

import (
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// keyRows returns the row type of keys of type t.
func (top *Topology) keyRows(t *goType, part string) *graph.RowType {
	return top.keySerde(t).rowType(part)
}

// valueRows returns the row type of values of type t.
func (top *Topology) valueRows(t *goType, part string) *graph.RowType {
	rows := top.valueSerde(t).rowType(part)
	rows.Shape = top.keySerde(t).shape // of the user's serde, which the value serde wraps
	return rows
}

// rowType tells savepoints how to read and write the part of a row that has this serde.
func (l lazySerde) rowType(part string) *graph.RowType {
	return &graph.RowType{Part: part, Type: l.typ.Type, Shape: l.shape, Open: func() (graph.RowCodec, error) {
		s, err := l.get()
		return graph.RowCodec{
			Serde:  s,
			Parse:  parse,
			Decode: func(stored []byte) (any, error) { return l.typ.decode(s, stored) },
			Encode: func(value any) ([]byte, error) { return l.typ.encode(s, value) },
		}, err
	}}
}

func (l lazySerde) shape() shape.Shape {
	s, err := l.get()
	if err != nil {
		return shape.Shape{}
	}
	return shape.Of(l.typ.Type, s)
}

// declareRows describes the rows of store n. The operator may complete n.Rows until its Check returns.
func (top *Topology) declareRows(n *graph.Node, keys graph.RowKeys, key *graph.RowType, values ...*graph.RowType) {
	n.Rows.Keys, n.Rows.Key, n.Rows.Values = keys, key, values
	top.graph.AfterCheck = append(top.graph.AfterCheck, func() error {
		if n.Kind != graph.Stateless { // a processor may turn out to have no state
			recordShapes(n)
		}
		return nil
	})
}

// declareRecords describes the records of the repartition topic that source reads.
func (top *Topology) declareRecords(source *graph.Node, wrapper graph.Wrapper, key, value *graph.RowType) {
	for _, n := range []*graph.Node{source, source.Twin} {
		top.declareRows(n, graph.UndeclaredKeys, key, value)
		n.Rows.Wrapper = wrapper
	}
}

// recordShapes notes the shapes of all stored types of n for the inventory.
func recordShapes(n *graph.Node) {
	record := func(t *graph.RowType, isKey bool) {
		if t != nil {
			n.RecordType(graph.StoredType{Part: t.Part, Key: isKey, Shape: t.Shape()})
		}
	}
	record(n.Rows.Key, true)
	record(n.Rows.ID, true)
	for _, v := range n.Rows.Values {
		record(v.Entry, true)
		record(v, false)
	}
}

// windowKeysOf returns the row key format of the store for a window definition.
func windowKeysOf(w any) graph.RowKeys {
	switch w.(type) {
	case windowdef.Fixed, windowdef.Growing:
		return graph.WindowKeys
	case windowdef.Session:
		return graph.SessionKeys
	case windowdef.Slide:
		return graph.SlidingKeys
	}
	return graph.UndeclaredKeys
}

// declareWindows notes by which windows the rows of store n close.
func declareWindows(n *graph.Node, w any) {
	switch w := w.(type) {
	case windowdef.Fixed:
		n.Rows.Fixed = w
	case windowdef.Growing:
		if w.Validate() == nil {
			n.Rows.Fixed, n.Rows.Growing = w.Steps(), &w
		}
	case windowdef.Session:
		n.Rows.Session = w
	case windowdef.Slide:
		n.Rows.Slide = w
	}
}

// declareInputs notes that a sliding or cumulative aggregation buffers its input values. Only the latter also stores aggregates.
func declareInputs(n *graph.Node, cogrouped bool, inputs ...*graph.RowType) {
	n.Rows.Tagged = cogrouped
	if n.Rows.Keys == graph.SlidingKeys {
		n.Rows.Wrapper, n.Rows.Values = graph.ListWrapper, inputs
		return
	}
	n.Rows.Wrapper, n.Rows.Values = graph.StepWrapper, append(inputs, n.Rows.Values...)
}

// declareForeignJoin completes the declarations of a foreign-key join's stores and repartition sources.
func declareForeignJoin(sent, subscribers, seen, result *graph.Node, topics ...*graph.Node) {
	join := &graph.ForeignJoin{Sent: sent.ID, Subscribers: subscribers.ID, Result: result.ID}
	for _, n := range append(topics, sent, subscribers, seen, result) {
		n.Rows.ForeignJoin = join
	}
	sent.Rows.Values, seen.Rows.Values, seen.Rows.Key = nil, nil, nil
	subscribers.Rows.Wrapper, result.Rows.Wrapper = graph.SubscriberWrapper, graph.ForeignRowWrapper
	left := *sent.Rows.Key
	left.Part = subscribersVariable
	subscribers.Rows.Values[0].Part, subscribers.Rows.Values[0].Entry = subscribersVariable, &left
}

// subscribersVariable is the state variable in which operator.ForeignRight stores subscriptions.
const subscribersVariable = "rows"
