package rows

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
)

// An item is one user value within a row or repartition record.
type item struct {
	of    *graph.RowType
	value []byte

	version int64 // versioned tables only: when the value became valid
	deleted bool  // there is no value: a tombstone in a versioned table or in SortByTime
}

// A visitor receives each item of a row and returns its new encoding.
type visitor func(item) ([]byte, error)

var errMalformedValue = errors.New("cannot decode the saved value; if it was written by a newer version of Weir, build the job " +
	"with that version; otherwise the value is truncated, so use an earlier savepoint")

// rewrite calls f for each user value in the payload of a row or record, and returns the payload with f's results in their place.
// It does not modify payload. The formats are those of the serdes that graph.Wrapper names.
func rewrite(rows *graph.RowAccess, of *graph.RowType, payload []byte, f visitor) ([]byte, error) {
	d := &varint.Reader{Rest: payload}
	present := true
	switch rows.Wrapper {
	case graph.Unwrapped:
	case graph.HistoryWrapper:
		return rewriteHistory(of, payload, f)
	case graph.ListWrapper:
		return rewriteList([]byte{}, rows.Values, rows.Tagged, payload, f)
	case graph.StepWrapper:
		return rewriteStep(rows, payload, f)
	case graph.GroupWrapper:
		return rewriteGroup(of, payload, f)
	case graph.ChangeWrapper:
		return rewriteChange(of, payload, f)
	case graph.JoinWrapper: // flags | lag | value; the lowest flag is the side
		of = rows.Values[d.Byte()&1]
		d.Varint()
	case graph.ForeignRowWrapper: // number | has | [value]
		d.Varint()
		present = d.Byte() == 1
	case graph.OptionalWrapper: // present | [value]
		if d.Byte() == 0 && d.Err == nil {
			_, err := f(item{of: of, deleted: true})
			return payload, err
		}
	case graph.ReportWrapper: // kind | task | number | [value]
		const withResult = 3
		present = d.Byte() == withResult
		d.Varint()
		d.Varint()
	case graph.SubscriberWrapper:
		skipSubscriberHead(d)
		fallthrough
	case graph.SubscriptionWrapper: // ends | task | number | left key | [value]
		present = d.Byte() == 0
		d.Varint()
		d.Varint()
		d.Bytes()
	default:
		return nil, errMalformedValue
	}
	if d.Err != nil {
		return nil, errMalformedValue
	}
	if !present {
		return payload, nil
	}
	value, err := f(item{of: of, value: d.Rest})
	return append(append([]byte{}, consumed(payload, d.Rest)...), value...), err
}

// skipSubscriberHead skips the time and headers that precede the subscription in a subscriber's row.
func skipSubscriberHead(d *varint.Reader) {
	d.Varint()
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		d.Bytes()
		d.Bytes()
	}
}

// rewriteHistory handles: flags | [chunk ID] | count | for each: deleted | time | carried - time | [length | value].
func rewriteHistory(of *graph.RowType, payload []byte, f visitor) ([]byte, error) {
	const hasOlderChunk = 2
	d := varint.Reader{Rest: payload}
	if d.Byte()&hasOlderChunk != 0 {
		d.Uvarint()
	}
	count := d.Uvarint()
	out := consumed(payload, d.Rest)
	for ; count > 0; count-- {
		from := d.Rest
		v := item{of: of, deleted: d.Byte()&1 != 0, version: d.Varint()}
		d.Varint()
		out = append(out, consumed(from, d.Rest)...)
		if !v.deleted {
			v.value = d.Bytes()
		}
		if d.Err != nil {
			break
		}
		value, err := f(v)
		if err != nil {
			return nil, err
		}
		if !v.deleted {
			out = lenprefix.Append(out, value)
		}
	}
	if d.Err != nil {
		return nil, errMalformedValue
	}
	return out, nil
}

// rewriteList appends a list of length-prefixed values to out. If tagged is set, each value starts with its index in types.
func rewriteList(out []byte, types []*graph.RowType, tagged bool, list []byte, f visitor) ([]byte, error) {
	for len(list) > 0 {
		element, rest, ok := lenprefix.Cut(list)
		d, index := varint.Reader{Rest: element}, uint64(0)
		if tagged {
			index = d.Uvarint()
		}
		if !ok || d.Err != nil || index >= uint64(len(types)) {
			return nil, errMalformedValue
		}
		value, err := f(item{of: types[index], value: d.Rest})
		if err != nil {
			return nil, err
		}
		out, list = lenprefix.Append(out, append(consumed(element, d.Rest), value...)), rest
	}
	return out, nil
}

// rewriteStep handles: [2 | chunk count, or 3] | has total | [length | total] | list of inputs.
func rewriteStep(rows *graph.RowAccess, payload []byte, f visitor) ([]byte, error) {
	const withChunks, isChunk = 2, 3
	d := varint.Reader{Rest: payload}
	flag := d.Byte()
	if flag == withChunks && len(d.Rest) >= numberBytes {
		d.Rest = d.Rest[numberBytes:]
		flag = d.Byte()
	} else if flag == isChunk {
		flag = d.Byte()
	}
	out, last := consumed(payload, d.Rest), len(rows.Values)-1
	var total []byte
	if flag == 1 {
		total = d.Bytes()
	}
	if d.Err != nil || flag > 1 {
		return nil, errMalformedValue
	}
	if flag == 1 {
		value, err := f(item{of: rows.Values[last], value: total})
		if err != nil {
			return nil, err
		}
		out = lenprefix.Append(out, value)
	}
	return rewriteList(out, rows.Values[:last], rows.Tagged, d.Rest, f)
}

// rewriteGroup visits the aggregate of a table group, then the extra aggregates that built-in aggregations keep.
func rewriteGroup(of *graph.RowType, payload []byte, f visitor) ([]byte, error) {
	groups := operator.GroupSerde[[]byte]{Value: serde.Bytes}
	g, err := groups.Decode(payload)
	if err != nil || g.Rows <= 0 {
		return payload, err
	}
	if g.Value, err = f(item{of: of, value: g.Value}); err != nil {
		return nil, err
	}
	extra, err := rewriteList(nil, []*graph.RowType{of}, false, []byte(g.Extra), f)
	if err != nil {
		return nil, err
	}
	g.Extra = string(extra)
	return groups.Append(nil, g)
}

func rewriteChange(of *graph.RowType, payload []byte, f visitor) ([]byte, error) {
	changes := operator.ChangeSerde[[]byte]{Value: serde.Bytes}
	change, err := changes.Decode(payload)
	for _, e := range []*operator.Entry[[]byte]{&change.Old, &change.New} {
		if e.Present && err == nil {
			e.Value, err = f(item{of: of, value: e.Value})
		}
	}
	if err != nil {
		return nil, err
	}
	return changes.Append(nil, change)
}

// valueTypeOf returns the type of the user values in a row of store n, or nil if it has none. If the row has values of several
// types, its wrapper selects them.
func valueTypeOf(n *graph.Node, k rowKey, r row) *graph.RowType {
	switch {
	case len(n.Rows.Values) == 0, r.flags&isMarker != 0, k.auxiliary && n.Rows.Wrapper == graph.GroupWrapper:
		return nil
	case n.Rows.Keys != graph.ProcessorKeys:
		return n.Rows.Values[0]
	case n.Store.Pieces[k.variable].Kind == "list" && len(k.entry) == 0: // the list's append counter
		return nil
	}
	return n.Rows.Value(k.variable)
}

// rewriteRow is rewrite for the whole value of a changelog record.
func rewriteRow(n *graph.Node, k rowKey, value []byte, f visitor) ([]byte, error) {
	r, err := parseRow(value)
	if err != nil {
		return nil, err
	}
	of := valueTypeOf(n, k, r)
	if of == nil {
		return value, nil
	}
	payload, err := rewrite(&n.Rows, of, r.payload, f)
	return slices.Concat(r.head, payload), err
}
