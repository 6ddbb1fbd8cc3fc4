package shape

import (
	"cmp"
	"reflect"

	"github.com/weirstream/weir/internal/data/fields"
)

// PathOf returns the encoded path of the part of v at which pointer points. v is addressable, and has the shape s. A field with an alias
// goes by that, so that its path outlasts the rename.
func (s Shape) PathOf(v, pointer reflect.Value) (path string, found bool) {
	if v.Addr().Equal(pointer) {
		return "", true
	}
	if v.Kind() == reflect.Pointer && !v.IsNil() {
		return s.PathOf(v.Elem(), pointer)
	}
	if v.Kind() != reflect.Struct {
		return "", false
	}
	model := fields.MsgPack
	if s.Encoding == "json" {
		model = fields.JSON
	}
	for _, f := range model(v.Type()).Written {
		field, err := v.FieldByIndexErr(f.Index)
		if err != nil { // behind a nil pointer
			continue
		}
		if rest, ok := s.PathOf(field, pointer); ok {
			return Join(cmp.Or(f.Alias, f.Encoded), rest), true
		}
	}
	return "", false
}
