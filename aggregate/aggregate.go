package aggregate

import (
	"errors"
	"sync"
)

// An Aggregate says how values are folded into an A, whose zero value is empty. Its
// methods are what operators call.
type Aggregate[V, A any] struct {
	calls   *sync.Pool // of *call[V, A]
	open    func() step[V, A]
	merge   func(into *A, other A)
	clone   func(A) A      // nil: merge changes nothing but what it is pointed at
	places  func(*A) []any // pointers to what it writes; nil: to all
	inverse bool           // values can be taken out again
	err     error          // why it cannot be used
}

// A step folds values into an A, in two moves each: what can fail comes first, and
// changes nothing.
type step[V, A any] interface {
	take(a *A, v V, ms int64)
	takeOut(a *A, v V)
	put(a *A)
	// update does both moves for a table row, and reports whether the terms must be stored.
	update(a *A, t terms[A], ch *rowChange[V]) bool
}

// A call is what is needed while a value is folded.
type call[V, A any] struct {
	a    A
	step step[V, A]

	change rowChange[V] // of Update
	extra  []A
}

// A Definition is what an aggregate of one's own is made of. X is what a value adds.
type Definition[V, X, A any] struct {
	// Take returns what v adds to a; ms is v's event time. It may panic, upon which the
	// error policy judges the record, and must not change a.
	Take func(a *A, v V, ms int64) X
	// TakeOut is Take for a value that leaves a; nil if that cannot be done.
	TakeOut func(a *A, v V) X
	// Put changes a. It must not fail.
	Put func(a *A, x X)
	// Merge adds what is in other, which is of later records, and leaves other alone.
	Merge func(into *A, other A)
	// Clone returns a copy that Put and Merge can change while a stays as it is; nil if
	// an assignment is one.
	Clone func(a A) A
}

var (
	errIncomplete = errors.New("the aggregate is incomplete: it needs Take, Put and Merge")
	errNil        = errors.New("the function is nil")
	errZero       = errors.New("the aggregate is empty: make it with Sum, All or another function of package aggregate")
)

// New returns the aggregate that d defines.
func New[V, X, A any](d Definition[V, X, A]) Aggregate[V, A] { return newWithUpdater(nil, d) }

func newWithUpdater[V, X, A any](u updater[V, A], d Definition[V, X, A]) Aggregate[V, A] {
	if d.Take == nil || d.Put == nil || d.Merge == nil {
		return Aggregate[V, A]{err: errIncomplete}
	}
	return made(Aggregate[V, A]{
		open:  func() step[V, A] { return &defined[V, X, A]{of: d, updater: u} },
		merge: d.Merge, clone: d.Clone, inverse: d.TakeOut != nil,
	})
}

// failed is an aggregate that Build refuses.
func failed[V, A any](err error) Aggregate[V, A] { return Aggregate[V, A]{err: err} }

func made[V, A any](a Aggregate[V, A]) Aggregate[V, A] {
	a.calls = &sync.Pool{New: func() any { return &call[V, A]{step: a.open()} }}
	return a
}

// defined is the step of a Definition.
type defined[V, X, A any] struct {
	of      Definition[V, X, A]
	x       X
	updater updater[V, A]
}

func (s *defined[V, X, A]) take(a *A, v V, ms int64) { s.x = s.of.Take(a, v, ms) }
func (s *defined[V, X, A]) takeOut(a *A, v V)        { s.x = s.of.TakeOut(a, v) }
func (s *defined[V, X, A]) put(a *A) {
	s.of.Put(a, s.x)
	var none X
	s.x = none
}

// Err is why the aggregate cannot be used, or nil.
func (g Aggregate[V, A]) Err() error {
	if g.err == nil && g.calls == nil {
		return errZero
	}
	return g.err
}

// Add returns a with v, whose event time is ms. It may change what a points to, but
// not if it panics.
func (g Aggregate[V, A]) Add(a A, v V, ms int64) A {
	return g.fold(a, func(c *call[V, A]) { c.step.take(&c.a, v, ms) })
}

// Inverse reports whether Remove can be called.
func (g Aggregate[V, A]) Inverse() bool { return g.inverse }

// Remove returns a without v, which was added before.
func (g Aggregate[V, A]) Remove(a A, v V) A {
	return g.fold(a, func(c *call[V, A]) { c.step.takeOut(&c.a, v) })
}

func (g Aggregate[V, A]) fold(a A, take func(*call[V, A])) A {
	c := g.calls.Get().(*call[V, A])
	c.a = a
	take(c) // if it panics, c is left to the garbage collector
	c.step.put(&c.a)
	a = c.a
	var none A
	c.a = none
	g.calls.Put(c)
	return a
}

// Merge returns a with all that is in b, which is of later records. It may change
// what a points to.
func (g Aggregate[V, A]) Merge(a, b A) A {
	g.merge(&a, b)
	return a
}

// Join is Merge that leaves both as they are.
func (g Aggregate[V, A]) Join(a, b A) A {
	if g.clone != nil {
		a = g.clone(a)
	}
	return g.Merge(a, b)
}
