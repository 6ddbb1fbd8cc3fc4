package aggregate

import (
	"errors"
	"fmt"
	"reflect"
)

var (
	errNoAggregates = errors.New("aggregate.All requires at least one aggregate")
	errSameField    = errors.New("two aggregates write to the same field of the result struct; give each aggregate.Into its own field")
)

// Into adapts the aggregate a to keep its result in one field of the struct S, so that [All] can compute several
// aggregates in one struct. The function field must return a pointer to that field of its argument.
func Into[V, S, A any](field func(*S) *A, a Aggregate[V, A]) Aggregate[V, S] {
	if field == nil {
		return invalid[V, S](errNil)
	}
	if err := a.Err(); err != nil {
		return invalid[V, S](err)
	}
	g := Aggregate[V, S]{
		open:  func() step[V, S] { return &fieldStep[V, S, A]{field: field, inner: a.open()} },
		merge: func(into, other *S) { a.merge(field(into), field(other)) },
		fields: func(s *S) []any {
			if a.fields == nil {
				return []any{field(s)}
			}
			return a.fields(field(s))
		},
		names:    a.names,
		inverse:  a.inverse,
		commutes: a.commutes,
		exact:    a.exact,
	}
	if a.clone != nil {
		g.clone = func(s S) S {
			*field(&s) = a.clone(*field(&s))
			return s
		}
	}
	return withPool(g)
}

// fieldStep applies a step to one field of a struct.
type fieldStep[V, S, A any] struct {
	field func(*S) *A
	inner step[V, A]
	outer terms[S]
}

func (w *fieldStep[V, S, A]) take(s *S, v V, ms int64) { w.inner.take(w.field(s), v, ms) }
func (w *fieldStep[V, S, A]) takeOut(s *S, v V)        { w.inner.takeOut(w.field(s), v) }
func (w *fieldStep[V, S, A]) put(s *S)                 { w.inner.put(w.field(s)) }

// All combines several aggregates, each wrapped by [Into], into one struct accumulator. Updates are atomic: if any
// aggregate fails for a value, no field changes.
func All[V, S any](parts ...Aggregate[V, S]) Aggregate[V, S] {
	if err := validateParts(parts); err != nil {
		return invalid[V, S](err)
	}
	g := Aggregate[V, S]{inverse: true, commutes: true, exact: true}
	for _, p := range parts {
		g.names = append(g.names, p.names...)
		g.inverse = g.inverse && p.inverse
		g.commutes = g.commutes && p.commutes
		g.exact = g.exact && p.exact
	}
	g.open = func() step[V, S] {
		steps := make(steps[V, S], len(parts))
		for i, p := range parts {
			steps[i] = p.open()
		}
		return steps
	}
	g.merge = func(into, other *S) {
		for _, p := range parts {
			p.merge(into, other)
		}
	}
	g.clone = func(s S) S {
		for _, p := range parts {
			if p.clone != nil {
				s = p.clone(s)
			}
		}
		return s
	}
	g.fields = func(s *S) (all []any) {
		for _, p := range parts {
			all = append(all, p.writtenFields(s)...)
		}
		return all
	}
	return withPool(g)
}

// writtenFields returns pointers to the fields of a that g writes.
func (g Aggregate[V, A]) writtenFields(a *A) []any {
	if g.fields == nil {
		return []any{a}
	}
	return g.fields(a)
}

// validateParts checks that all parts are valid and write to distinct fields.
func validateParts[V, S any](parts []Aggregate[V, S]) (err error) {
	if len(parts) == 0 {
		return errNoAggregates
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the field function passed to aggregate.Into panicked on a zero %v: %v; it must only return the address of a field "+
				"of its argument, without following a pointer", reflect.TypeFor[S](), p)
		}
	}()
	s, seen := new(S), map[uintptr]bool{}
	for _, p := range parts {
		if err := p.Err(); err != nil {
			return err
		}
		for _, place := range p.writtenFields(s) {
			at := reflect.ValueOf(place).Pointer()
			if seen[at] {
				return errSameField
			}
			seen[at] = true
		}
	}
	return nil
}

// steps runs the steps of several aggregates as one.
type steps[V, S any] []step[V, S]

func (all steps[V, S]) take(s *S, v V, ms int64) {
	for _, step := range all {
		step.take(s, v, ms)
	}
}

func (all steps[V, S]) takeOut(s *S, v V) {
	for _, step := range all {
		step.takeOut(s, v)
	}
}

func (all steps[V, S]) put(s *S) {
	for _, step := range all {
		step.put(s)
	}
}
