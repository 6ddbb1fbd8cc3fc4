package serde

import (
	"reflect"

	"github.com/weirstream/weir/internal/data/serdehooks"
)

func init() { serdehooks.Lossless = newReflected }

// reflected implements serdehooks.Codec. It allocates for each value, so it serves only failed records.
type reflected struct {
	typ   reflect.Type
	serde any
	own   *untyped // nil if the methods of serde must be called
}

func newReflected(t reflect.Type, s any) (serdehooks.Codec, error) {
	r := &reflected{typ: t, serde: s}
	if s == nil {
		own, err := newDefault(t)
		if err != nil {
			return nil, err
		}
		r.own, r.serde = own, (*typed[struct{}])(own).implementation()
	}
	if wrapper := newLossless(t, r.serde); wrapper != nil {
		r.own = wrapper
	}
	return r, nil
}

func (r *reflected) Serde() any { return r.serde }

func (r *reflected) Encode(v any) ([]byte, error) {
	variable := reflect.New(r.typ)
	if v != nil {
		variable.Elem().Set(reflect.ValueOf(v))
	}
	switch {
	case r.own == nil:
		results := reflect.ValueOf(r.serde).MethodByName("Append").Call([]reflect.Value{reflect.ValueOf([]byte{}), variable.Elem()})
		err, _ := results[1].Interface().(error)
		return results[0].Bytes(), err
	case r.own.primitive != nil:
		return r.own.primitive.append(nil, variable.UnsafePointer())
	}
	return r.own.format.bind(variable.Elem()).append(nil)
}

func (r *reflected) Decode(src []byte) (v any, err error) {
	variable := reflect.New(r.typ)
	switch {
	case r.own == nil:
		results := reflect.ValueOf(r.serde).MethodByName("Decode").Call([]reflect.Value{reflect.ValueOf(src)})
		err, _ = results[1].Interface().(error)
		return results[0].Interface(), err
	case r.own.primitive != nil:
		err = r.own.primitive.decode(src, variable.UnsafePointer())
	default:
		err = r.own.format.bind(variable.Elem()).decode(src)
	}
	return variable.Elem().Interface(), err
}
