package deepcopy

import (
	"context"
	"encoding"
	"encoding/json"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"google.golang.org/protobuf/proto"
)

// special handles the types that must not be copied field by field. A nil function means that copies share the value.
func (c *compiler) special(t reflect.Type) (f detachFunc, ok bool) {
	if m, ok := copyMethod(t); ok {
		return byMethod(t, m), true
	}
	if m, ok := copyMethod(reflect.PointerTo(t)); ok {
		return func(s *session, p unsafe.Pointer) {
			s.bytes += unknownSize
			at(t, p).Set(m.Call([]reflect.Value{reflect.NewAt(t, p)})[0].Elem())
		}, true
	}
	switch {
	case isMessage(t):
		return func(s *session, p unsafe.Pointer) {
			if v := at(t, p); !v.IsNil() {
				m := proto.Clone(v.Interface().(proto.Message))
				s.bytes += proto.Size(m)
				v.Set(reflect.ValueOf(m))
			}
		}, true
	case isImmutable(t):
		return nil, true
	case isResource(t):
		c.opaque = true
		return nil, true
	case t == reflect.TypeFor[sync.Map]():
		return detachSyncMap, true
	case t.PkgPath() == "sync/atomic" && strings.HasPrefix(t.Name(), "Pointer["):
		return c.detacher(t.Field(0).Type.Elem()), true // its first field is a [0]*T, and its layout that of a *T
	case t.Name() == "BigInt" && strings.HasPrefix(t.PkgPath(), "github.com/cockroachdb/apd"):
		// It marks negative numbers with a pointer that it compares by address.
		return func(_ *session, p unsafe.Pointer) {
			at(t, p).Set(reflect.New(t).MethodByName("Set").Call([]reflect.Value{reflect.NewAt(t, p)})[0].Elem())
		}, true
	}
	return nil, false
}

// copyMethod returns the method DeepCopy() t. Methods named Clone are not used: many make shallow copies.
func copyMethod(t reflect.Type) (reflect.Value, bool) {
	m, ok := t.MethodByName("DeepCopy")
	return m.Func, ok && t.Kind() != reflect.Interface && m.Type.NumIn() == 1 && m.Type.NumOut() == 1 && m.Type.Out(0) == t
}

func byMethod(t reflect.Type, method reflect.Value) detachFunc {
	return func(s *session, p unsafe.Pointer) {
		if v := at(t, p); !v.IsZero() {
			s.bytes += unknownSize
			v.Set(method.Call([]reflect.Value{v})[0])
		}
	}
}

// isMessage reports whether t is a protocol buffer message, and not merely a struct that embeds one.
func isMessage(t reflect.Type) bool {
	if t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct || !t.Implements(reflect.TypeFor[proto.Message]()) {
		return false
	}
	for f := range t.Elem().Fields() {
		if f.Anonymous {
			return false
		}
	}
	return true
}

// The structs of these packages never change, and many are compared by address.
var immutablePackages = []string{"errors", "fmt", "reflect", "internal/abi", "regexp"}

func isImmutable(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		pkg := t.Elem().PkgPath()
		return pkg == "time" && t.Elem().Name() == "Location" || slices.Contains(immutablePackages, pkg) ||
			strings.HasPrefix(pkg, "google.golang.org/protobuf/internal/")
	}
	return t == reflect.TypeFor[error]() || t.PkgPath() == "unique" || t.PkgPath() == "weak"
}

// Pointers into these packages are handles that other goroutines or the runtime may be using.
var resourcePackages = []string{"context", "log", "log/slog", "os", "runtime", "sync", "testing"}

var resourceTypes = []string{"*http.Client", "*http.Transport", "*sql.Tx", "*time.Timer", "*time.Ticker"}

func isResource(t reflect.Type) bool {
	if t.Kind() != reflect.Pointer || t == reflect.TypeFor[*sync.Map]() {
		return t == reflect.TypeFor[context.Context]()
	}
	if slices.Contains(resourcePackages, t.Elem().PkgPath()) || slices.Contains(resourceTypes, t.String()) {
		return true
	}
	// A Close method alone proves nothing: an account can be closed too.
	closes := t.Implements(reflect.TypeFor[io.Closer]()) || t.Implements(reflect.TypeFor[interface{ Close() }]())
	return closes && (isSynchronized(t) || t.Elem().PkgPath() == "net")
}

// isSynchronized reports whether t points to a struct that looks like a service rather than data: it has a lock or a
// channel, no exported fields and no encoding. Reading it without its lock would be a data race.
func isSynchronized(t reflect.Type) bool {
	if t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return false
	}
	if _, custom := copyMethod(t); custom || isMessage(t) || t.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) ||
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || t.Implements(reflect.TypeFor[json.Marshaler]()) {
		return false
	}
	locked := false
	for f := range t.Elem().Fields() {
		if f.Type.PkgPath() == "sync" && strings.HasSuffix(f.Type.Name(), "Mutex") || f.Type.Kind() == reflect.Chan {
			locked = true
		} else if f.IsExported() {
			return false
		}
	}
	return locked
}

// detachSyncMap goes through the API, because the nodes of a sync.Map are larger than their declared types.
func detachSyncMap(s *session, p unsafe.Pointer) {
	m := (*sync.Map)(p)
	var entries []any
	for k, v := range m.Range {
		entries = append(entries, k, v)
	}
	*m = sync.Map{}
	for i := range entries {
		s.bytes += int(unsafe.Sizeof(entries[i]))
		detachInterface(s, reflect.ValueOf(&entries[i]).Elem())
	}
	for pair := range slices.Chunk(entries, 2) {
		m.Store(pair[0], pair[1])
	}
}
