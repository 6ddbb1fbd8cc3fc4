package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// arrange derives the key of a materialized view, and chooses its Delivery.
func (v *View) arrange() error {
	r := v.Relation
	if keys := r.keys(); v.Key == nil && len(keys) > 0 {
		v.Key = keys[0]
	}
	if keys := r.equalKeys(); v.Key == nil && len(keys) > 0 && v.HasSink() && !r.AppendOnly() {
		v.Key = keys[0]
	}
	key := r.pick(v.Key)
	v.Output = r.input(key, r.Columns)
	// The columns are computed after the last store that retracts rows, so they can change.
	v.Signature = "rows " + r.input(key, nil).Signature()
	switch {
	case r.AppendOnly():
		v.Delivery = Appended
	case v.Key != nil:
		v.Delivery = deliveryOf(r.From, key)
		if last := r.From.Info(); v.Delivery == ByWindow {
			last.storeOnly = append(last.storeOnly, v.Signature) // the view has no store to record its key and filters
		}
	case v.Topic != "":
		return v.At.Errorf("view %s updates its rows, so its topic needs a key; select the GROUP BY or primary key columns, "+
			"or name the columns that identify a row: WITH (key = 'a, b')", v.Name)
	}
	return v.checkTargetKey()
}

func deliveryOf(n Node, key []*expr.Expr) Delivery {
	var own [][]int // the keys whose rows change in one task, and in order
	var closes bool
	switch n := n.(type) {
	case *Aggregate:
		own, closes = n.keys, n.Windows != nil || n.Closing != nil
		if n.Windows != nil && n.Windows.Session { // a session that grows is inserted and retracted separately
			own = slices.DeleteFunc(slices.Clone(own), func(key []int) bool { return len(key) < len(n.group)+2 })
		}
	case *Top:
		own, closes = n.placeKeys(), n.Closing != nil
	}
	given, _ := indexes(All(n).Columns, key)
	for _, columns := range own {
		switch {
		case !slices.Equal(slices.Sorted(slices.Values(given)), slices.Sorted(slices.Values(columns))):
		case closes:
			return ByWindow
		case slices.Equal(given, columns) && len(columns) == len(n.Info().Inputs[0].Key):
			return InPlace
		default:
			return Rekeyed
		}
	}
	return Counted
}
