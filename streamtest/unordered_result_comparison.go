package streamtest

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/stream"
)

// An outcome is the result of one Shuffle case.
type outcome struct {
	results [][]any
	failure string // set if the run failed
}

// outcomeOf normalizes the value returned by the user's results function.
func outcomeOf(results any) (o outcome) {
	several, ok := results.([]any)
	if !ok {
		several = []any{results}
	}
	for _, r := range several {
		o.results = append(o.results, elements(r))
	}
	return o
}

// elements returns the elements of a slice, with record origins cleared. Any other value is returned as a single
// element.
func elements(v any) []any {
	list := reflect.ValueOf(v)
	if list.Kind() != reflect.Slice {
		return []any{v}
	}
	all := []any{}
	for i := range list.Len() {
		e := reflect.New(list.Type().Elem()).Elem()
		e.Set(list.Index(i))
		if e.Kind() == reflect.Struct {
			if origin := e.FieldByName("Origin"); origin.IsValid() && origin.Type() == reflect.TypeFor[stream.Origin]() {
				origin.SetZero()
			}
		}
		all = append(all, e.Interface())
	}
	return all
}

// empty reports whether there are no results to compare.
func (o outcome) empty() bool {
	return !slices.ContainsFunc(o.results, func(list []any) bool { return slices.ContainsFunc(list, isNonEmpty) })
}

func isNonEmpty(v any) bool {
	m := reflect.ValueOf(v)
	return m.IsValid() && (m.Kind() != reflect.Map || m.Len() > 0)
}

// equal compares outcomes, ignoring the order of elements.
func (o outcome) equal(other outcome) bool {
	return o.failure == other.failure && slices.EqualFunc(o.results, other.results, func(a, b []any) bool {
		b = slices.Clone(b)
		for _, e := range a {
			i := slices.IndexFunc(b, func(f any) bool { return Equal(e, f) })
			if i < 0 {
				return false
			}
			b = slices.Delete(b, i, i+1)
		}
		return len(b) == 0
	})
}

// String writes a line for each element.
func (o outcome) String() string {
	if o.failure != "" {
		return "  " + o.failure + "\n"
	}
	var b strings.Builder
	for _, list := range o.results {
		for _, e := range list {
			fmt.Fprintf(&b, "  %+v\n", e)
		}
		if len(list) == 0 {
			b.WriteString("  nothing\n")
		}
	}
	return b.String()
}
