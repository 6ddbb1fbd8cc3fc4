package aggregate

import "math"

// Update applies the insertion, update or deletion of a table row to the accumulator a. It subtracts the old value,
// before, if hadRow is true, and adds the new value, after, if hasRow is true. The engine calls it; applications do not
// need it.
//
// It returns the new accumulator and extra state, which the caller must store and pass as extra to the next call. The
// extra state tracks NaN, infinities and very large floats so that they can be subtracted later. It is nil if there are
// none.
//
// An integer sum panics only if its final value overflows. Update may modify extra and memory that a references, even
// if it panics.
func (g Aggregate[V, A]) Update(a A, extra []A, before, after V, hadRow, hasRow bool) (A, []A) {
	c := g.calls.Get().(*call[V, A])
	c.a, c.change, c.extra = a, rowChange[V]{before, after, hadRow, hasRow}, extra
	extra = nil
	if c.step.update(&c.a, c, &c.change) {
		extra = c.extra
	}
	a = c.a
	*c = call[V, A]{step: c.step}
	g.calls.Put(c)
	return a, extra
}

type rowChange[V any] struct {
	before, after  V
	hadRow, hasRow bool
}

// The terms of a floating-point sum. Each is stored as a value of the aggregate's own type, so that it follows the aggregate
// through schema changes. The order is stored.
const (
	termOrdinary = iota // the sum of all other values
	termHuge            // the sum of huge values, divided by hugeScale so that it cannot overflow
	termNaN             // counts of rows
	termPosInf
	termNegInf
	termCount
)

const (
	hugeFloat = 1 << 53 // from here on, adding 1 has no effect
	hugeScale = 1 << 64
)

// terms gives a step access to its field of the extra state.
type terms[A any] interface {
	hasTerms() bool
	term(i int) *A // allocates the extra state if there is none
}

func (c *call[V, A]) hasTerms() bool { return len(c.extra) > 0 }

func (c *call[V, A]) term(i int) *A {
	if missing := termCount - len(c.extra); missing > 0 {
		c.extra = append(c.extra, make([]A, missing)...)
	}
	return &c.extra[i]
}

func (w *fieldStep[V, S, A]) hasTerms() bool { return w.outer.hasTerms() }
func (w *fieldStep[V, S, A]) term(i int) *A  { return w.field(w.outer.term(i)) }

func (w *fieldStep[V, S, A]) update(s *S, t terms[S], ch *rowChange[V]) bool {
	w.outer = t
	return w.inner.update(w.field(s), w, ch)
}

func (all steps[V, S]) update(s *S, t terms[S], ch *rowChange[V]) (needsTerms bool) {
	for _, step := range all {
		needsTerms = step.update(s, t, ch) || needsTerms
	}
	return needsTerms
}

func (s *definitionStep[V, X, A]) update(a *A, t terms[A], ch *rowChange[V]) bool {
	if s.updater != nil {
		return s.updater(a, t, ch)
	}
	if ch.hadRow {
		s.takeOut(a, ch.before)
		s.put(a)
	}
	if ch.hasRow {
		s.take(a, ch.after, 0)
		s.put(a)
	}
	return false
}

// An updater replaces the default update of a Definition.
type updater[V, A any] func(*A, terms[A], *rowChange[V]) (needsTerms bool)

func sumUpdater[V any, N Number](f func(V) N) updater[V, N] {
	isFloat := N(1)/2 != 0
	whole := func(n *N) *N { return n }
	return func(sum *N, t terms[N], ch *rowChange[V]) bool {
		removed, added := operands(f, ch)
		switch {
		case isFloat:
			return updateFloat(sum, t, whole, removed, added)
		case (*sum-removed > *sum) == (removed < 0):
			*sum = checkedAdd(*sum-removed, added)
		default: // subtracting first overflows; if the final sum fits, adding first does not
			*sum = checkedSub(checkedAdd(*sum, added), removed)
		}
		return false
	}
}

func meanUpdater[V any, N Number](f func(V) N) updater[V, Mean] {
	return func(m *Mean, t terms[Mean], ch *rowChange[V]) bool {
		removed, added := operands(f, ch)
		if ch.hadRow {
			m.Count--
		}
		if ch.hasRow {
			m.Count++
		}
		return updateFloat(m, t, func(m *Mean) *float64 { return &m.Sum }, float64(removed), float64(added))
	}
}

func operands[V any, N Number](f func(V) N, ch *rowChange[V]) (removed, added N) {
	if ch.hadRow {
		removed = f(ch.before)
	}
	if ch.hasRow {
		added = f(ch.after)
	}
	return removed, added
}

func updateFloat[A any, N Number](a *A, t terms[A], field func(*A) *N, removed, added N) (needsTerms bool) {
	sum := field(a)
	var s floatSum
	for i := 0; t.hasTerms() && i < termCount; i++ {
		s[i] = float64(*field(t.term(i)))
	}
	if s.isOrdinary() {
		if math.Abs(float64(removed)) < hugeFloat && math.Abs(float64(added)) < hugeFloat {
			*sum = *sum - removed + added
			return false
		}
		s[termOrdinary] = float64(*sum)
	}
	s.add(float64(removed), -1)
	s.add(float64(added), 1)
	for i := range s {
		*field(t.term(i)) = N(s[i])
	}
	*sum = N(s.total())
	return !s.isOrdinary()
}

// floatSum tracks NaN, infinities and huge values separately, so that removing them restores the sum of the other
// values.
type floatSum [termCount]float64

func (s *floatSum) isOrdinary() bool {
	return s[termHuge] == 0 && s[termNaN] == 0 && s[termPosInf] == 0 && s[termNegInf] == 0
}

// add adds x if sign is 1, and removes it if sign is -1.
func (s *floatSum) add(x, sign float64) {
	term, amount := termOrdinary, x
	switch {
	case math.IsNaN(x):
		term, amount = termNaN, 1
	case math.IsInf(x, 1):
		term, amount = termPosInf, 1
	case math.IsInf(x, -1):
		term, amount = termNegInf, 1
	case math.Abs(x) >= hugeFloat:
		term, amount = termHuge, x/hugeScale
	}
	if sign < 0 && s.isInOrdinaryTerm(term) {
		term, amount = termOrdinary, x
	}
	s[term] += sign * amount
}

func (s *floatSum) total() float64 {
	switch {
	case s[termNaN] > 0 || s[termPosInf] > 0 && s[termNegInf] > 0:
		return math.NaN()
	case s[termPosInf] > 0:
		return math.Inf(1)
	case s[termNegInf] > 0:
		return math.Inf(-1)
	}
	return s[termOrdinary] + s[termHuge]*hugeScale
}
