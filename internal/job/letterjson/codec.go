package letterjson

import (
	"bytes"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// A codec converts the values of one type.
type codec struct {
	of     reflect.Type
	shape  shape.Shape
	decode func([]byte) (any, error)
	encode func(any) ([]byte, error)
	reader *graph.Node // the repartition source whose wrapper surrounds the values, or nil
}

// IsText reports whether a person can have typed b.
func IsText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}

// IsVerbatim reports whether a value is shown and edited as it is stored, because its encoding is text. encoding may be empty.
func IsVerbatim(encoding string, stored []byte) bool {
	switch encoding {
	case "string", "bytes", "json":
		return true
	case "int32", "int64", "uint32", "uint64", "float32", "float64", "uuid": // the bytes of 19.2 are "@3333333"
		return false
	}
	isBinary := strings.HasPrefix(encoding, "msgpack") || strings.HasPrefix(encoding, "proto")
	return !isBinary && len(stored) > 0 && IsText(stored)
}

// valueOf is decode for bytes on which a serde may have panicked before.
func (c *codec) valueOf(stored []byte) (v any, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = flow.Recovered(p)
		}
	}()
	return c.decode(stored)
}

// text returns nil if a value is null or cannot be shown.
func (c *codec) text(stored []byte) []byte {
	if stored == nil || IsVerbatim(c.shape.Encoding, stored) {
		return stored
	}
	v, err := c.valueOf(stored)
	if err != nil {
		return nil
	}
	text, _ := rows.Render(v) // nil on error
	return text
}

// fromText returns the encoding of the text that replaces a stored value. The job can decode it.
func (c *codec) fromText(stored, text []byte) (encoded []byte, err error) {
	encoded = text
	if !IsVerbatim(c.shape.Encoding, stored) {
		if encoded, err = c.fromJSON(stored, text); err != nil {
			return nil, err
		}
	}
	_, err = c.valueOf(encoded)
	return encoded, err
}

func (c *codec) fromJSON(stored, text []byte) ([]byte, error) {
	edited, err := c.parse(text)
	if before := c.text(stored); before != nil {
		shown, shownErr := c.parse(before)
		if err != nil && shownErr != nil {
			return nil, errors.Join(fmt.Errorf("type %v cannot be read from JSON, so this dead letter cannot be edited as JSON; correct "+
				"the job or its source data instead", c.of), err)
		}
		if v, _ := c.valueOf(stored); err == nil && shownErr == nil && reflect.TypeOf(v) == c.of {
			keepUnchanged(reflect.ValueOf(v), shown, edited)
		}
	}
	if err != nil {
		return nil, err
	}
	return c.encode(edited.Interface())
}

// parse rejects unknown fields, because a misspelled one would leave the intended one zero.
func (c *codec) parse(text []byte) (reflect.Value, error) {
	v := reflect.New(c.of).Elem()
	if m, ok := reflect.TypeAssert[proto.Message](v); ok {
		m = m.ProtoReflect().New().Interface()
		v.Set(reflect.ValueOf(m))
		return v, protojson.Unmarshal(text, m)
	}
	return v, jsonview.UnmarshalText(string(text), v.Addr().Interface(), jsonv2.RejectUnknownMembers(true))
}

// keepUnchanged gives edited the stored value wherever it equals what was shown. JSON lacks some of a value, such as fields tagged "-",
// the names of time zones, and the types in interfaces. Slices correspond by index, unless their length has changed.
func keepUnchanged(stored, shown, edited reflect.Value) {
	if !stored.IsValid() || !shown.IsValid() || !edited.IsValid() {
		return
	}
	if edited.CanSet() && reflect.DeepEqual(shown.Interface(), edited.Interface()) {
		edited.Set(stored)
		return
	}
	switch edited.Kind() {
	case reflect.Pointer:
		keepUnchanged(stored.Elem(), shown.Elem(), edited.Elem())
	case reflect.Struct:
		for i := range edited.NumField() {
			if f := edited.Type().Field(i); f.IsExported() || f.Anonymous {
				keepUnchanged(stored.Field(i), shown.Field(i), edited.Field(i))
			}
		}
	case reflect.Slice, reflect.Array:
		if n := edited.Len(); n == stored.Len() && n == shown.Len() {
			for i := range n {
				keepUnchanged(stored.Index(i), shown.Index(i), edited.Index(i))
			}
		}
	case reflect.Map:
		if !edited.CanSet() {
			return
		}
		for _, key := range edited.MapKeys() {
			element := reflect.New(edited.Type().Elem()).Elem()
			element.Set(edited.MapIndex(key))
			keepUnchanged(stored.MapIndex(key), shown.MapIndex(key), element)
			edited.SetMapIndex(key, element)
		}
	}
}
