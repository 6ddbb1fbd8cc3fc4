package plan

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// An Unnest repeats each row for the rows that a set-returning function has for it. It has no state. Its logical columns are those of
// its input, those of the function, and the ordinality.
//
// Like a [Join], it takes conditions of WHERE until it is sealed. Those can guard the function, or belong to a join in its input.
type Unnest struct {
	Common
	Function *expr.SetFunction
	Kind     JoinKind // InnerJoin or LeftJoin
	ArgSlots []int

	// A physical row has only what is read, so that the elements of an array do not each carry the whole array.
	KeptSlots []int // first these of the input row
	Results   []int // then these columns of the function, after whose last comes the ordinality

	in     Relation
	args   []*expr.Expr
	sealed bool
}

// NewUnnest returns the node for a function in FROM. Its arguments refer to the columns of in.
func NewUnnest(at Position, owner *Owner, kind JoinKind, in Relation, f *expr.SetFunction, args []*expr.Expr) *Unnest {
	u := &Unnest{Common: newCommon(at, owner, "unnest", in, in.Columns), Function: f, Kind: kind, in: in, args: in.inlineAll(args)}
	for _, c := range f.Columns {
		u.types = append(u.types, c.Type)
	}
	u.types = append(u.types, value.Type{Kind: value.BigInt})
	return u
}

// first returns the first logical column of the function.
func (u *Unnest) first() int { return len(u.in.Columns) }

func (u *Unnest) takeFilter(c *expr.Expr) bool {
	if u.sealed || slices.ContainsFunc(columnsOf(c), func(i int) bool { return i >= u.first() }) {
		return false
	}
	u.in = u.in.Where(c)
	return true
}

func (u *Unnest) seal() error {
	if u.sealed {
		return nil
	}
	u.sealed = true
	if err := u.in.Seal(); err != nil {
		return err
	}
	u.AppendOnly, u.watermarked = u.in.AppendOnly(), u.in.From.Info().watermarked
	for i, e := range u.in.Columns {
		if c, ok := u.in.clock(e); ok {
			u.clocks[i] = c
		}
	}
	return nil
}

func (u *Unnest) kept() []*expr.Expr { return u.in.pick(u.needed(0, u.first())) }

func (u *Unnest) demand() error {
	u.in.read(slices.Concat(u.kept(), u.args))
	return nil
}

func (u *Unnest) arrange() {
	in := u.in.canonicalInput(nil, slices.Concat(u.kept(), u.args))
	u.Inputs, u.ArgSlots = []Input{in}, each(u.args, in.slot)
	u.KeptSlots, u.Results = slices.Compact(slices.Sorted(slices.Values(each(u.kept(), in.slot)))), u.needed(u.first(), len(u.types))
	for _, i := range u.needed(0, u.first()) {
		u.slots[i] = slices.Index(u.KeptSlots, in.slot(u.in.Columns[i]))
	}
	for n, i := range u.Results {
		u.slots[u.first()+i] = len(u.KeptSlots) + n
	}
	for _, key := range u.in.keys() {
		if u.Function.Keyed {
			u.keys = append(u.keys, append(slices.Clip(key), u.first()))
		}
		u.keys = append(u.keys, append(slices.Clip(key), len(u.types)-1))
	}
	u.keys = u.keys[:min(len(u.keys), maxKeys)]
	u.Signature = fmt.Sprintf("%s %s%v keeping %v and %v of %s", u.Kind, u.Function.Name, u.ArgSlots, u.KeptSlots, u.Results, in.Signature())
}
