package expr

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// The argument of string_agg and jsonb_agg is an item: a text that sorts as ORDER BY demands. It consists of the sort key in hexadecimal,
// a space, the length of the delimiter, a space, the delimiter and the value. Items are stored, so this form must never change.

// The state of an ordered aggregate.
const (
	listSize = iota // the length that itemList has, or would have
	itemList        // the sorted items, each with itemEnd; NULL once they have exceeded maxListBytes
	orderedWidth
)

const (
	itemEnd = "\x00" // no text contains it, and it sorts first
	// maxListBytes lets a change, with an old and a new result, fit in a Kafka record of the default size. A group beyond it then follows
	// the error policy instead of stopping the job. It decides which stored groups have a row, so it must never change.
	maxListBytes = 256 << 10
)

var errCorruptList = errors.New("the stored values of a string_agg or jsonb_agg are corrupt; stop the instance and delete its state " +
	"directory, and if the error recurs, restore a savepoint with streamrun restore")

// isCorrupt reports whether the list of a state disagrees with its size, or lacks its end. Updates leave such a state corrupt, so that
// its result fails instead of being wrong.
func isCorrupt(state []value.Value) bool {
	list, size := state[itemList].Text(), state[listSize].Int()
	if state[itemList].IsNull() {
		return size < 0 || size > math.MaxInt64/2 // sizes must not overflow when they are added
	}
	return size != int64(len(list)) || !strings.HasSuffix(list, itemEnd)
}

func markCorrupt(state []value.Value) { state[itemList] = value.NewText("") }

// IsOrdered reports whether an aggregate needs ORDER BY, and takes an [Item] as its argument.
func IsOrdered(name string) bool { return name == "string_agg" || name == "jsonb_agg" }

// An Ordering is an expression of an aggregate's ORDER BY.
type Ordering struct {
	Expr                   *Expr
	Descending, NullsFirst bool
}

const opItem = "$item"

// SortsBy reports whether e is the result of Item, and an argument is one of its sort keys.
func (e *Expr) SortsBy(arg int) bool { return strings.HasPrefix(e.Op, opItem) && arg >= 2 }

// Item combines the arguments and the order of a call into one expression, which is NULL for a row that the aggregate ignores.
func Item(name string, args []*Expr, order []Ordering) (*Expr, error) {
	args, err := valueAndDelimiter(name, args)
	if err != nil {
		return nil, err
	}
	op := opItem
	for _, by := range order {
		args = append(args, by.Expr)
		op += map[bool]string{false: " asc", true: " desc"}[by.Descending] + map[bool]string{false: "-last", true: "-first"}[by.NullsFirst]
	}
	run := variadic(func(values []value.Value) (value.Value, error) {
		if values[0].IsNull() {
			return null, nil
		}
		var key []byte
		for i, by := range order {
			key = value.AppendSortKey(key, values[2+i], by.Descending, by.NullsFirst)
		}
		text, delimiter := values[0].Text(), values[1].Text()
		if values[0].Kind() == value.JSONB {
			text = text[1 : len(text)-1]
		}
		return value.NewText(fmt.Sprintf("%x %d %s%s", key, len(delimiter), delimiter, text)), nil
	})
	return Expr{Type: typeOf(value.Text), Op: op, code: run}.withArgs(args...), nil
}

// valueAndDelimiter puts the value of jsonb_agg into an array of its own, which converts it, keeps a NULL and checks the depth.
func valueAndDelimiter(name string, args []*Expr) ([]*Expr, error) {
	if name == "string_agg" {
		params := kinds{value.Text, value.Text}
		if !params.accept(args) {
			return nil, fmt.Errorf("%s does not exist; pass a text and a delimiter, as in string_agg(x::text, ',' ORDER BY x)",
				describeCall(name, args))
		}
		return params.coerce(args)
	}
	if len(args) != 1 {
		return nil, fmt.Errorf("%s takes one argument; combine several with jsonb_build_object", name)
	}
	if err := requireType(name, args[0]); err != nil {
		return nil, err
	}
	array, err := Call("jsonb_build_array", args[0])
	return []*Expr{array, Const(value.NewText(", "), typeOf(value.Text))}, err
}

// ItemKey returns the part of an item that is equal for items that ORDER BY does not distinguish.
func ItemKey(item value.Value) value.Value {
	key, _, _ := strings.Cut(item.Text(), " ")
	return value.NewText(key)
}

// NeedsRefill reports whether the state of an ordered aggregate has dropped its items, and has room for them again after a Remove.
func NeedsRefill(state []value.Value) bool {
	return state[itemList].IsNull() && state[listSize].Int() > 0 && state[listSize].Int() <= maxListBytes
}

// Refill gives all its items to a state that NeedsRefill.
func Refill(state []value.Value, items []string) {
	slices.Sort(items)
	state[itemList] = value.NewText(strings.Join(items, itemEnd) + itemEnd)
}

func orderedAggregate(name string) *Aggregate {
	a := &Aggregate{Type: typeOf(value.Text), Width: orderedWidth, Ordered: true, Remove: removeItem, Merge: mergeItems}
	if name == "jsonb_agg" {
		a.Type = typeOf(value.JSONB)
	}
	a.Add = func(state []value.Value, item value.Value) {
		list := item.Text() + itemEnd
		mergeItems(state, []value.Value{listSize: value.NewBigInt(int64(len(list))), itemList: value.NewText(list)})
	}
	a.Result = func(state []value.Value) (value.Value, error) {
		switch {
		case isCorrupt(state):
			return null, errCorruptList
		case state[listSize].IsNull():
			return null, nil
		case state[itemList].IsNull():
			return null, listTooLong(name)
		}
		switch text, ok := joinItems(state[itemList].Text()); {
		case !ok:
			return null, errCorruptList
		case a.Type.Kind == value.JSONB:
			return value.NewJSONB("[" + text + "]"), nil
		default:
			return value.NewText(text), nil
		}
	}
	return a
}

func listTooLong(name string) error {
	return fmt.Errorf("%s exceeds the limit of %d KiB for the values and sort keys of a group; "+
		"use smaller groups or windows, or aggregate a top N", name, maxListBytes>>10)
}

// DeferLimit splits an ordered aggregate into one that has no limit, and a function that turns its result into that of a, or fails.
// The text between them is empty for a group beyond the limit, and otherwise "=" and the result.
func (a *Aggregate) DeferLimit() (*Aggregate, *Function) {
	deferred := *a
	deferred.Name, deferred.Type = "deferred "+a.Name, typeOf(value.Text)
	deferred.Result = func(state []value.Value) (value.Value, error) {
		switch result, err := a.Result(state); {
		case errors.Is(err, errCorruptList):
			return null, err
		case err != nil:
			return value.NewText(""), nil
		case result.IsNull():
			return null, nil
		default:
			return value.NewText("=" + result.Text()), nil
		}
	}
	finish := func(args []value.Value) (value.Value, error) {
		switch result, fits := strings.CutPrefix(args[0].Text(), "="); {
		case args[0].IsNull():
			return null, nil
		case !fits:
			return null, listTooLong(a.Name)
		case a.Type.Kind == value.JSONB:
			return value.NewJSONB(result), nil
		default:
			return value.NewText(result), nil
		}
	}
	return &deferred, &Function{Name: "result of " + a.Name, Args: []value.Type{deferred.Type}, Result: a.Type, Eval: finish}
}

// searchItem returns the offset of the first item of a list that does not sort before the given one.
func searchItem(list, item string) int {
	low, high := 0, len(list)
	for low < high {
		start := strings.LastIndex(list[:(low+high)/2], itemEnd) + 1
		if middle, _, _ := strings.Cut(list[start:], itemEnd); middle < item {
			low = start + len(middle) + 1
		} else {
			high = start
		}
	}
	return low
}

func mergeItems(into, other []value.Value) {
	if isCorrupt(into) || isCorrupt(other) {
		markCorrupt(into)
		return
	}
	increase(&into[listSize], other[listSize].Int())
	if into[listSize].IsNull() || into[listSize].Int() > maxListBytes {
		into[itemList] = null
		return
	}
	var merged strings.Builder
	merged.Grow(int(into[listSize].Int()))
	rest := into[itemList].Text()
	for added := other[itemList].Text(); added != ""; {
		end := strings.Index(added, itemEnd)
		at := searchItem(rest, added[:end])
		merged.WriteString(rest[:at])
		merged.WriteString(added[:end+1])
		rest, added = rest[at:], added[end+1:]
	}
	merged.WriteString(rest)
	into[itemList] = value.NewText(merged.String())
}

func removeItem(state []value.Value, item value.Value) {
	list, size := state[itemList].Text(), len(item.Text())+1
	at := min(searchItem(list, item.Text()), len(list))
	if isCorrupt(state) || list != "" && !strings.HasPrefix(list[at:], item.Text()+itemEnd) {
		markCorrupt(state)
		return
	}
	increase(&state[listSize], -int64(size))
	if state[itemList] = null; len(list) > size {
		state[itemList] = value.NewText(list[:at] + list[at+size:])
	}
}

// joinItems returns the values of a list, each but the first after its delimiter. It fails if an item is malformed.
func joinItems(list string) (_ string, ok bool) {
	var out strings.Builder
	first := true
	for item := range strings.SplitSeq(strings.TrimSuffix(list, itemEnd), itemEnd) {
		_, rest, _ := strings.Cut(item, " ")
		length, text, found := strings.Cut(rest, " ")
		delimiter, err := strconv.Atoi(length)
		if !found || err != nil || delimiter < 0 || delimiter > len(text) {
			return "", false
		}
		if first {
			text, first = text[delimiter:], false
		}
		out.WriteString(text)
	}
	return out.String(), true
}
