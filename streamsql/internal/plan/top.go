package plan

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// MaxTop is the highest rank of a top N. The result of one partition is stored as one record.
const MaxTop = 1000

// A SortKey is one expression of ORDER BY.
type SortKey struct {
	Expr                   *expr.Expr
	Descending, NullsFirst bool
	Slot                   int // of Expr in the input row
}

// A Top has the first rows of each partition. Its logical columns are those of its input, and then the rank. Its physical rows are
// those of its Input and, if Ranked, the rank.
type Top struct {
	Common
	Order   []SortKey
	Ties    bool  // rows that sort equally share a rank, as with rank(); otherwise they are numbered
	Limit   int64 // the highest rank that a reader accepts
	Ranked  bool
	Closing *Closing

	in        Relation
	partition []*expr.Expr
}

// NewTop returns the node for row_number, rank, DISTINCT ON or LIMIT. Its expressions refer to the columns of in. The limit follows from
// the filters that its readers have on the rank.
func NewTop(at Position, owner *Owner, in Relation, partition []*expr.Expr, order []SortKey, ties, onClose bool) *Top {
	t := &Top{Common: newCommon(at, owner, "top", in, in.Columns), Ties: ties, in: in, partition: in.inlineAll(partition)}
	for _, key := range order {
		key.Expr = in.inline(key.Expr)
		t.Order = append(t.Order, key)
	}
	t.types = append(t.types, value.Type{Kind: value.BigInt})
	t.Closing = t.closeBy(in, t.partition, in.Columns, onClose)
	return t
}

// IsFinal reports whether the node emits results when their windows close.
func (t *Top) IsFinal() bool { return t.Closing != nil && t.Closing.Final }

// LeavesOneRow reports whether at most one of the node's rows passes filters.
func (t *Top) LeavesOneRow(filters []*expr.Expr) bool {
	first, last := t.ranks(filters...)
	return len(t.partition) == 0 && !t.Ties && last <= first
}

func (t *Top) rank() int { return len(t.in.Columns) }

var mirrored = map[string]string{"<": ">", "<=": ">=", "=": "=", ">=": "<=", ">": "<"}

// ranks returns the range of ranks that can pass filters.
func (t *Top) ranks(filters ...*expr.Expr) (first, last int64) {
	first, last = 1, math.MaxInt64
	for _, f := range filters {
		if mirrored[f.Op] == "" {
			continue
		}
		op, column, bound := f.Op, f.Args[0], f.Args[1]
		if column.Op == expr.OpConst {
			op, column, bound = mirrored[op], bound, column
		}
		if column.Op != expr.OpColumn || column.Index != t.rank() || bound.Op != expr.OpConst || bound.Value.IsNull() {
			continue
		}
		switch n := min(max(bound.Value.Int(), 0), math.MaxInt64-1); op {
		case "<":
			last = min(last, n-1)
		case "<=":
			last = min(last, n)
		case "=":
			first, last = max(first, n), min(last, n)
		case ">=":
			first = max(first, n)
		case ">":
			first = max(first, n+1)
		}
	}
	return first, last
}

func (t *Top) demand() error {
	for _, r := range t.readers {
		_, last := t.ranks(r.relation.Filters...)
		t.Limit = max(t.Limit, last, 1)
	}
	switch {
	case t.Limit == math.MaxInt64:
		return t.At.Errorf("ranking all rows is not supported, because one change could renumber every row; " +
			"limit the rank in the query directly around this one: SELECT * FROM (SELECT ..., row_number() OVER (...) AS n ...) WHERE n <= 10")
	case t.Limit > MaxTop:
		return t.At.Errorf("a top N keeps at most %d rows per partition, not %d; lower the limit", MaxTop, t.Limit)
	}
	// Without the filter that states the limit, nothing may read the rank. A new first row then does not change all the others.
	for _, r := range t.readers {
		r.relation.Filters = slices.DeleteFunc(slices.Clone(r.relation.Filters), func(f *expr.Expr) bool {
			first, last := t.ranks(f)
			return first == 1 && last == t.Limit
		})
	}
	t.in.read(t.carried())
	return nil
}

func (t *Top) carried() []*expr.Expr {
	exprs := append(t.in.pick(t.needed(0, t.rank())), each(t.Order, func(k SortKey) *expr.Expr { return k.Expr })...)
	return append(exprs, t.partition...)
}

// placeKeys returns the key that identifies a place in the result, if there is one.
func (t *Top) placeKeys() [][]int {
	switch partition, ok := indexes(t.in.Columns, t.partition); {
	case !ok || t.Ties:
		return nil
	case t.Limit == 1:
		return [][]int{partition}
	default:
		return [][]int{append(partition, t.rank())}
	}
}

func (t *Top) arrange() {
	in := t.in.canonicalInput(t.partition, t.carried())
	for _, i := range t.needed(0, t.rank()) {
		t.slots[i] = in.slot(t.in.Columns[i])
	}
	t.Inputs, t.Ranked, t.slots[t.rank()] = []Input{in}, len(t.needed(t.rank(), t.rank()+1)) > 0, len(in.Columns)
	t.keys = append(t.placeKeys(), t.in.keys()...)

	words := arrangeOrder(t.Order, in)
	add := func(word string, applies bool) {
		if applies {
			words = append(words, word)
		}
	}
	add("with ties", t.Ties)
	add("with rank", t.Ranked)
	t.Signature = fmt.Sprintf("%s top %d [%s] of %s", t.Closing.arrange(in), t.Limit, strings.Join(words, " "), in.Signature())
}

// arrangeOrder sets the slots of some keys, and returns the words for them in a signature.
func arrangeOrder(order []SortKey, in Input) (words []string) {
	for i, key := range order {
		order[i].Slot = in.slot(key.Expr)
		words = append(words, fmt.Sprintf("$%d", order[i].Slot))
		if key.Descending {
			words = append(words, "desc")
		}
		if key.NullsFirst {
			words = append(words, "nulls first")
		}
	}
	return words
}
