package serde

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"reflect"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/serde/internal/jsonplan"
)

// JSON returns a serde that is compatible with Marshal(&v) and Unmarshal of encoding/json, including struct tags. Decode
// ignores unknown fields. Unexported fields and the dynamic types of interface values are not preserved.
//
// Structs, slices, maps and basic types are handled by a plan that is built once per type and is several times faster than
// encoding/json. If a value cannot be encoded or decoded, its marshal or unmarshal methods may be called a second time.
func JSON[T any]() Serde[T] {
	return &jsonSerde[T]{plan: jsonplan.For(reflect.TypeFor[T]()), slots: sync.Pool{New: func() any { return new(jsonSlot[T]) }}}
}

// jsonSerde tries its plan first. Whatever the plan declines, including every error, goes to encoding/json.
type jsonSerde[T any] struct {
	plan  *jsonplan.Plan // nil if T has none
	slots sync.Pool      // of *jsonSlot[T]
}

// jsonSlot is pooled storage for a value being encoded or decoded. Taking the address of a parameter or result instead
// would allocate on every call.
type jsonSlot[T any] struct {
	value T
	out   appender
}

// jsonLikeV1 makes json/v2, which can write to our buffer, produce the same output as encoding/json.
var jsonLikeV1 = json.DefaultOptionsV1()

func (s *jsonSerde[T]) Append(dst []byte, v T) ([]byte, error) {
	slot := s.slots.Get().(*jsonSlot[T])
	slot.value = v
	if s.plan != nil {
		if out := s.plan.Append(dst, unsafe.Pointer(&slot.value)); out != nil {
			s.release(slot)
			return out, nil
		}
	}
	slot.out.buf = dst
	err := jsonv2.MarshalWrite(&slot.out, &slot.value, jsonLikeV1)
	out := slot.out.buf
	s.release(slot)
	if err != nil {
		return dst, fmt.Errorf("serde: cannot encode %v as JSON: %w", reflect.TypeFor[T](), err)
	}
	return out, nil
}

func (s *jsonSerde[T]) Decode(src []byte) (T, error) {
	if s.plan != nil {
		slot := s.slots.Get().(*jsonSlot[T])
		ok := s.plan.Decode(src, unsafe.Pointer(&slot.value))
		v := slot.value
		s.release(slot)
		if ok {
			return v, nil
		}
	}
	return s.unmarshal(src)
}

func (s *jsonSerde[T]) unmarshal(src []byte) (v T, err error) {
	defer recoverDecode(&err, "JSON", reflect.TypeFor[T](), len(src))
	slot := s.slots.Get().(*jsonSlot[T])
	defer s.release(slot)
	if err := json.Unmarshal(src, &slot.value); err != nil {
		return v, decodeError("JSON", reflect.TypeFor[T](), len(src), err)
	}
	return slot.value, nil
}

// release clears the slot, so that it retains no caller data, and returns it to the pool.
func (s *jsonSerde[T]) release(slot *jsonSlot[T]) {
	*slot = jsonSlot[T]{}
	s.slots.Put(slot)
}

func (s *jsonSerde[T]) Describe() string { return "json" }
