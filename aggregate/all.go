package aggregate

import (
	"errors"
	"fmt"
	"reflect"
)

var (
	errNone  = errors.New("All is given no aggregate")
	errField = errors.New("two aggregates write to one field")
)

// Into lets an aggregate work on a part of an S: field returns a pointer to it.
func Into[V, S, A any](field func(*S) *A, a Aggregate[V, A]) Aggregate[V, S] {
	if field == nil {
		return failed[V, S](errNil)
	}
	if err := a.Err(); err != nil {
		return failed[V, S](err)
	}
	g := Aggregate[V, S]{
		open:  func() step[V, S] { return &within[V, S, A]{field: field, of: a.open()} },
		merge: func(into *S, other S) { a.merge(field(into), *field(&other)) },
		places: func(s *S) []any {
			if a.places == nil {
				return []any{field(s)}
			}
			return a.places(field(s))
		},
		inverse: a.inverse,
	}
	if a.clone != nil {
		g.clone = func(s S) S {
			*field(&s) = a.clone(*field(&s))
			return s
		}
	}
	return made(g)
}

// within is the step of an aggregate of a part.
type within[V, S, A any] struct {
	field func(*S) *A
	of    step[V, A]
	outer terms[S]
}

func (w *within[V, S, A]) take(s *S, v V, ms int64) { w.of.take(w.field(s), v, ms) }
func (w *within[V, S, A]) takeOut(s *S, v V)        { w.of.takeOut(w.field(s), v) }
func (w *within[V, S, A]) put(s *S)                 { w.of.put(w.field(s)) }

// All lets several aggregates, each made by Into, fill one S. A value goes into all
// of them or, if a function fails, into none.
func All[V, S any](parts ...Aggregate[V, S]) Aggregate[V, S] {
	if err := fitting(parts); err != nil {
		return failed[V, S](err)
	}
	g := Aggregate[V, S]{inverse: true}
	for _, p := range parts {
		g.inverse = g.inverse && p.inverse
	}
	g.open = func() step[V, S] {
		steps := make(steps[V, S], len(parts))
		for i, p := range parts {
			steps[i] = p.open()
		}
		return steps
	}
	g.merge = func(into *S, other S) {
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
	g.places = func(s *S) (all []any) {
		for _, p := range parts {
			all = append(all, p.written(s)...)
		}
		return all
	}
	return made(g)
}

// written is what an aggregate writes of s.
func (g Aggregate[V, A]) written(a *A) []any {
	if g.places == nil {
		return []any{a}
	}
	return g.places(a)
}

// fitting returns why parts do not go together, or nil.
func fitting[V, S any](parts []Aggregate[V, S]) (err error) {
	if len(parts) == 0 {
		return errNone
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the field of an empty %v is not there: %v", reflect.TypeFor[S](), p)
		}
	}()
	s, seen := new(S), map[uintptr]bool{}
	for _, p := range parts {
		if err := p.Err(); err != nil {
			return err
		}
		for _, place := range p.written(s) {
			at := reflect.ValueOf(place).Pointer()
			if seen[at] {
				return errField
			}
			seen[at] = true
		}
	}
	return nil
}

// steps are those of several aggregates.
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
