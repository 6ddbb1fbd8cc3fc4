package aggregate

import (
	"errors"
	"sync"
)

// Aggregate is an aggregate function that folds values of type V into an accumulator of type A, whose zero value means
// empty. Applications pass it to Summarize; the engine calls its methods.
type Aggregate[V, A any] struct {
	calls    *sync.Pool // of *call[V, A]
	open     func() step[V, A]
	merge    func(into, other *A)
	clone    func(A) A      // nil if assignment makes an independent copy
	fields   func(*A) []any // pointers to the fields that it writes; nil if it writes all of A
	names    []string       // of the function that writes each of those fields; they are stored
	inverse  bool           // values can be removed
	commutes bool           // the order of the values does not matter
	exact    bool           // see Definition.Exact
	err      error          // set if the definition is invalid
}

// step updates an accumulator in two phases, so that a failure leaves it unchanged: take or takeOut computes the change
// and may panic, and put applies it.
type step[V, A any] interface {
	take(a *A, v V, ms int64)
	takeOut(a *A, v V)
	put(a *A)
	// update runs both phases for a table row change, and reports whether the terms must be stored.
	update(a *A, t terms[A], ch *rowChange[V]) bool
}

// call is pooled scratch space for one Add, Remove, Merge or Update.
type call[V, A any] struct {
	a    A
	step step[V, A]

	other  A            // used by Merge
	change rowChange[V] // used by Update
	extra  []A
}

// Definition holds the functions of a custom aggregate; pass it to [New]. A value is added in two phases, so that a
// failure leaves the accumulator unchanged: Take computes a change, and Put applies it. V is the type of the input
// values, X of the change, and A of the accumulator.
type Definition[V, X, A any] struct {
	// Take computes the change for adding v, whose event time is ms, in Unix milliseconds. It must not modify a. If it
	// panics, the error policy handles the record.
	Take func(a *A, v V, ms int64) X
	// TakeOut computes the change for removing v. Leave it nil if values cannot be removed.
	TakeOut func(a *A, v V) X
	// Put applies the change x to a. It must not fail.
	Put func(a *A, x X)
	// Merge adds other, which aggregates later records, to into. It must not modify other. If it panics while a window is
	// merged from its parts, the error policy handles the window.
	Merge func(into *A, other A)
	// Clone returns a copy that Put and Merge can modify without affecting a. Leave it nil if assignment is enough.
	Clone func(a A) A
	// Exact declares that any order and grouping of the values gives the same result, as for a set but not for a float sum. The repartition
	// before the aggregation can then send partial aggregates instead of records.
	Exact bool
}

var (
	errIncomplete = errors.New("the aggregate is incomplete: it needs Take, Put and Merge functions in its aggregate.Definition")
	errNil        = errors.New("a function argument is nil")
	errZero       = errors.New("the aggregate is uninitialized: create it with Sum, All or another function of package aggregate")
)

// New creates a custom aggregate from the functions in d. Take, Put and Merge are required; if one is nil, building a
// topology that uses the aggregate fails.
func New[V, X, A any](d Definition[V, X, A]) Aggregate[V, A] { return newWithUpdater(nil, d) }

func newWithUpdater[V, X, A any](u updater[V, A], d Definition[V, X, A]) Aggregate[V, A] {
	if d.Take == nil || d.Put == nil || d.Merge == nil {
		return Aggregate[V, A]{err: errIncomplete}
	}
	return withPool(Aggregate[V, A]{
		open:  func() step[V, A] { return &definitionStep[V, X, A]{def: d, updater: u} },
		merge: func(into, other *A) { d.Merge(into, *other) },
		clone: d.Clone, inverse: d.TakeOut != nil, commutes: d.Exact, exact: d.Exact, names: []string{"custom"},
	})
}

// invalid returns an aggregate that Build rejects with err.
func invalid[V, A any](err error) Aggregate[V, A] { return Aggregate[V, A]{err: err} }

// commutative marks an aggregate whose result does not depend on the order of its values.
func commutative[V, A any](a Aggregate[V, A]) Aggregate[V, A] {
	a.commutes = true
	return a
}

// exact marks an aggregate as Definition.Exact does.
func exact[V, A any](a Aggregate[V, A]) Aggregate[V, A] {
	a.commutes, a.exact = true, true
	return a
}

func named[V, A any](name string, a Aggregate[V, A]) Aggregate[V, A] {
	a.names = []string{name}
	return a
}

func withPool[V, A any](a Aggregate[V, A]) Aggregate[V, A] {
	a.calls = &sync.Pool{New: func() any { return &call[V, A]{step: a.open()} }}
	return a
}

// definitionStep implements step for a Definition.
type definitionStep[V, X, A any] struct {
	def     Definition[V, X, A]
	x       X
	updater updater[V, A]
}

func (s *definitionStep[V, X, A]) take(a *A, v V, ms int64) { s.x = s.def.Take(a, v, ms) }
func (s *definitionStep[V, X, A]) takeOut(a *A, v V)        { s.x = s.def.TakeOut(a, v) }
func (s *definitionStep[V, X, A]) put(a *A) {
	s.def.Put(a, s.x)
	var zero X
	s.x = zero
}

// Err returns an error if the aggregate's definition is invalid.
func (g Aggregate[V, A]) Err() error {
	if g.err == nil && g.calls == nil {
		return errZero
	}
	return g.err
}

// Add adds the value v to the accumulator a and returns the updated accumulator. ms is the event time of v in Unix
// milliseconds. Slices and maps in a may be modified in place. If Add panics, for example on overflow, a is unchanged.
func (g Aggregate[V, A]) Add(a A, v V, ms int64) A {
	return g.fold(a, func(c *call[V, A]) { c.step.take(&c.a, v, ms) })
}

// Inverse reports whether a value can be subtracted from an accumulator with [Aggregate.Remove]. Aggregating a table
// requires this, because its rows can be updated or deleted.
func (g Aggregate[V, A]) Inverse() bool { return g.inverse }

// Commutes reports whether the result is known to be the same for any order of the values, apart from rounding and overflow.
func (g Aggregate[V, A]) Commutes() bool { return g.commutes }

// Exact reports whether the result is known to be the same for any order and grouping of the values, apart from overflow.
func (g Aggregate[V, A]) Exact() bool { return g.exact }

// Functions returns the name of the function, such as "sum", that writes each part of a, by a pointer to that part. The engine calls it
// to detect that a release has changed one.
func (g Aggregate[V, A]) Functions(a *A) map[any]string {
	functions, parts := map[any]string{}, g.writtenFields(a)
	for i, name := range g.names {
		functions[parts[i]] = name
	}
	return functions
}

// Remove subtracts the previously added value v from the accumulator a and returns the updated accumulator. Call it
// only if [Aggregate.Inverse] returns true.
func (g Aggregate[V, A]) Remove(a A, v V) A {
	return g.fold(a, func(c *call[V, A]) { c.step.takeOut(&c.a, v) })
}

func (g Aggregate[V, A]) fold(a A, take func(*call[V, A])) A {
	c := g.calls.Get().(*call[V, A])
	c.a = a
	take(c) // if it panics, c is left to the garbage collector
	c.step.put(&c.a)
	a = c.a
	var zero A
	c.a = zero
	g.calls.Put(c)
	return a
}

// Merge returns the combination of the accumulators a and b, where b covers later records than a. Slices and maps in a
// may be modified in place; use [Aggregate.Join] to keep a unchanged.
func (g Aggregate[V, A]) Merge(a, b A) A {
	c := g.calls.Get().(*call[V, A]) // the addresses of a and b would escape
	c.a, c.other = a, b
	g.merge(&c.a, &c.other)
	var zero A
	a, c.a, c.other = c.a, zero, zero
	g.calls.Put(c)
	return a
}

// Join returns the combination of the accumulators a and b, where b covers later records than a. Unlike
// [Aggregate.Merge], it modifies neither argument.
func (g Aggregate[V, A]) Join(a, b A) A {
	if g.clone != nil {
		a = g.clone(a)
	}
	return g.Merge(a, b)
}
