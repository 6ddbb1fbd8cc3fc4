package serde

import (
	"fmt"
	"reflect"
)

// One byte of MessagePack can stand for a large zero struct, so covering declared lengths by input does not bound memory. A value
// may decode to baseMemory plus memoryPerByte for each of its bytes.
const (
	baseMemory    = 256 << 20
	memoryPerByte = 64
)

// uncheckedBytes returns the size up to which no input can exceed the limit for these types.
func (ts *targets) uncheckedBytes() int {
	largest := uintptr(1)
	for t := range ts.byType {
		largest = max(largest, t.Size(), elementSize(t))
	}
	return int(baseMemory / (2 * largest))
}

func elementSize(t reflect.Type) uintptr {
	switch t.Kind() {
	case reflect.Slice:
		return t.Elem().Size()
	case reflect.Map:
		return t.Key().Size() + t.Elem().Size()
	}
	return 0
}

// checkMemory estimates what decoding the scanned bytes would allocate.
func (f *rangeChecker) checkMemory(src []byte, to *target) error {
	f.src, f.off = src, 0
	need, limit := f.memory(to), baseMemory+memoryPerByte*uint64(len(src))
	f.src = nil
	if need > limit {
		return fmt.Errorf("decoding would take %d MiB of memory, and the limit for input of this size is %d MiB; the limit is not "+
			"configurable, so write smaller values", need>>20, limit>>20)
	}
	return nil
}

// memory counts a struct both in its container and by itself, because targets do not record pointers.
func (f *rangeChecker) memory(to *target) uint64 {
	c := codes[f.src[f.off]]
	if to == nil || c.kind != kindMap && c.kind != kindArray {
		_ = f.skip() // the bytes have been scanned
		return 0
	}
	n := f.enter(c)
	total := uint64(to.typ.Size()) + uint64(n)*uint64(elementSize(to.typ))
	for i := range n {
		elem := to.elem
		if c.kind == kindMap {
			name := f.off + int(codes[f.src[f.off]].size)
			if total += f.memory(to.key); to.fields != nil {
				elem = to.fields[string(f.src[name:f.off])]
			}
		} else if i < len(to.list) {
			elem = to.list[i]
		}
		total += f.memory(elem)
	}
	return total
}

// writesContainer reports whether the MarshalMsg of t writes a MessagePack map or array, as generated code does. Such code allocates
// declared lengths unchecked, so its input is scanned first. Hand-written methods may use another format, which must stay readable.
func writesContainer(t reflect.Type) (ok bool) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	defer func() { ok = recover() == nil && ok }()
	zero, err := reflect.New(t).Interface().(msgMarshaler).MarshalMsg(nil)
	if err != nil || new(scanner).scan(zero) != nil {
		return false
	}
	return codes[zero[0]].kind == kindMap || codes[zero[0]].kind == kindArray
}
