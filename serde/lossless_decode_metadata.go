package serde

import (
	"encoding/binary"
	"math"
	"math/big"
	"reflect"
)

// A restorer applies an annotation to a decoded value. It skips the annotations of fields that the type has since lost or changed.
type restorer struct {
	depth  int
	upcast bool // an upcaster may have changed the value, so an annotation must not replace any part of it
}

// maxRestoreDepth allows for a pointer and an interface at every level of a value.
const maxRestoreDepth = 3 * maxDepth

func (r restorer) restore(p *plan, v reflect.Value, annotation []byte) error {
	if len(annotation) == 0 {
		return nil
	}
	if r.depth++; r.depth > maxRestoreDepth {
		return errTooDeep
	}
	switch tag, payload := annotation[0], annotation[1:]; {
	case tag < tagChildren || tag > tagDynamic:
		return errCorruptAnnotation
	case tag == tagPointer:
		if v.Kind() == reflect.Pointer {
			if v.IsNil() {
				v.Set(reflect.New(p.elem.typ))
			}
			p, v = p.elem, v.Elem()
		}
		return r.restore(p, v, payload)
	case v.Kind() == reflect.Pointer:
		if !v.IsNil() {
			return r.restore(p.elem, v.Elem(), annotation)
		}
	case v.Kind() == reflect.Interface:
		return r.restoreDynamic(p, v, annotation)
	case tag == tagZone && p.typ == timeType:
		return restoreZone(timeAt(v), payload)
	case tag == tagBigFloat && p.typ == bigFloatType:
		return r.restoreBigFloat(v.Addr().Interface().(*big.Float), payload)
	case tag == tagEmpty && v.IsZero():
		restoreEmpty(v)
	case tag == tagChildren && p.lossy:
		return r.restoreChildren(p, v, payload)
	}
	return nil
}

func (r restorer) restoreBigFloat(f *big.Float, gob []byte) error {
	var exact big.Float
	if err := exact.GobDecode(gob); err != nil {
		return err
	}
	if r.upcast {
		if plain, ok := new(big.Float).SetString(exact.Text('g', -1)); !ok || plain.Cmp(f) != 0 {
			return nil
		}
	}
	f.Copy(&exact)
	return nil
}

func restoreEmpty(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Float32, reflect.Float64:
		v.SetFloat(math.Copysign(0, -1))
	}
}

func (r restorer) restoreChildren(p *plan, v reflect.Value, children []byte) error {
	switch v.Kind() {
	case reflect.Struct:
		return eachChild(children, func(label, annotation []byte) error {
			if f := p.field(label); f != nil {
				return r.restore(f.plan, v.FieldByIndex(f.index), annotation)
			}
			return nil
		})
	case reflect.Map:
		return r.restoreEntries(p, v, children)
	}
	return eachChild(children, func(label, annotation []byte) error {
		if i, n := binary.Uvarint(label); n == len(label) && i < uint64(v.Len()) {
			return r.restore(p.elem, v.Index(int(i)), annotation)
		}
		return nil
	})
}

func (r restorer) restoreEntries(p *plan, v reflect.Value, children []byte) error {
	keys := make(map[string]reflect.Value, v.Len())
	for _, key := range v.MapKeys() {
		if label, ok := keyLabel(key); ok {
			keys[label] = key
		}
	}
	elem := reflect.New(p.elem.typ).Elem()
	return eachChild(children, func(label, annotation []byte) error {
		key, ok := keys[string(label)]
		if !ok {
			return nil
		}
		elem.Set(v.MapIndex(key))
		err := r.restore(p.elem, elem, annotation)
		v.SetMapIndex(key, elem)
		return err
	})
}

func eachChild(children []byte, f func(label, annotation []byte) error) error {
	for len(children) > 0 {
		label, rest, err := cutSized(children)
		if err != nil {
			return err
		}
		var annotation []byte
		if annotation, children, err = cutSized(rest); err != nil {
			return err
		}
		if err := f(label, annotation); err != nil {
			return err
		}
	}
	return nil
}
