package streamtest

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/stream"
)

// An outcome is what a test looks at in the end.
type outcome struct {
	results [][]any
	failure string // why there are none
}

// outcomeOf takes apart what the user's function returned.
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

// elements are those of a list, records without their places, or the value itself.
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

// empty reports whether there is nothing that could differ.
func (o outcome) empty() bool {
	return !slices.ContainsFunc(o.results, func(list []any) bool { return slices.ContainsFunc(list, isSomething) })
}

func isSomething(v any) bool {
	m := reflect.ValueOf(v)
	return m.IsValid() && (m.Kind() != reflect.Map || m.Len() > 0)
}

// equal compares outcomes; lists without their order.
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
