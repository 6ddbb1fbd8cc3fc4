package streamtest

import (
	"iter"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/window"
)

// Store iterates over copies of the rows in the named state store, including uncommitted changes. Rows are grouped by
// task and ordered by window and encoded key. For a windowed store, K must be a window.Key.
func (d *Driver) Store[K, V any](name string) iter.Seq2[K, V] {
	d.t.Helper()
	stored := d.storedName(name)
	for _, n := range d.plan.Nodes {
		if want := reflect.TypeFor[V](); n.Store != nil && n.HasName(name) && n.Row != nil && n.Row != want && want.Kind() != reflect.Interface {
			d.t.Fatalf("streamtest: store %s holds %v, not %v", name, n.Row, want)
		}
	}
	copyKey, copyValue := deepcopy.For[K](), deepcopy.For[V]()
	return func(give func(K, V) bool) {
		d.t.Helper()
		yield := func(k K, v V) bool {
			d.opts.observer.markSeen()
			return give(copyKey.Of(k), copyValue.Of(v))
		}
		found, more := d.rowsOfGlobal(name, func(key, value any) bool {
			return yield(valueOf[K](d, name, key), valueOf[V](d, name, value))
		})
		if !more {
			return
		}
		for _, w := range d.workers {
			for _, t := range w.tasks {
				more := true
				has, err := t.Rows(stored, func(key any, span window.Span, value any) bool {
					k, v := keyOf[K](d, name, key, span), valueOf[V](d, name, value)
					more = yield(k, v)
					return more
				})
				if err != nil {
					d.t.Fatalf("streamtest: cannot read state store %s: %v", name, err)
				}
				if found = found || has; !more {
					return
				}
			}
		}
		if !found && d.stopped == nil {
			d.t.Fatalf("streamtest: the topology has no store %s", name)
		}
	}
}

// storedName returns the name under which a store or "processor.variable" is stored, which differs after a rename.
func (d *Driver) storedName(name string) string {
	stored := name
	for _, n := range d.plan.Nodes {
		if n.Kind != graph.Stateful {
			continue
		}
		if n.HasName(name) {
			return n.Name
		}
		if variable, ok := strings.CutPrefix(name, n.Declared()+"."); ok {
			stored = n.Name + "." + variable
		}
	}
	return stored
}

// keyOf returns a row's key as K: the key itself, or with its window.
func keyOf[K any](d *Driver, store string, key any, span window.Span) K {
	if span.IsZero() {
		return valueOf[K](d, store, key)
	}
	var k K
	v := reflect.ValueOf(&k).Elem()
	if v.Kind() == reflect.Struct && v.NumField() == 2 && v.Type().Field(1).Type == reflect.TypeFor[window.Span]() &&
		v.Type().Field(0).Type == reflect.TypeOf(key) {
		v.Field(0).Set(reflect.ValueOf(key))
		v.Field(1).Set(reflect.ValueOf(span))
		return k
	}
	d.t.Fatalf("streamtest: the keys of store %s are window.Key[%T], not %T", store, key, k)
	return k
}

func valueOf[T any](d *Driver, store string, value any) T {
	v, ok := value.(T)
	if !ok && value != nil {
		d.t.Fatalf("streamtest: store %s holds %T, not %v", store, value, reflect.TypeFor[T]())
	}
	return v
}
