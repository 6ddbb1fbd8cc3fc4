package fileimport

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/serde"
)

// CheckDecodable returns an error if a job could not decode b. encoding is the serde name, and shape describes the
// target type, or is nil if unknown. Custom encodings cannot be checked and are always accepted.
func CheckDecodable(encoding string, shape *describe.Shape, b []byte) error {
	switch encoding {
	case "json":
		return checkJSON(shape, b)
	case "int64", "uint64", "time-ms":
		return checkScalar(serde.Int64, encoding, b)
	case "int32", "uint32":
		return checkScalar(serde.Int32, encoding, b)
	case "float64":
		return checkScalar(serde.Float64, encoding, b)
	case "bool":
		return checkScalar(serde.Bool, encoding, b)
	case "uuid":
		return checkScalar(serde.UUID, encoding, b)
	}
	if strings.HasPrefix(encoding, "msgpack") && encoding != "msgpack-own" {
		return checkMsgpack(shape, b)
	}
	return nil
}

// checkScalar validates a binary scalar. If b is the scalar's text form, the error shows how to write the binary form.
func checkScalar[T any](s serde.Serde[T], encoding string, b []byte) error {
	_, err := s.Decode(b)
	if err == nil {
		return nil
	}
	if right, serr := encodeScalar(encoding, string(b)); serr == nil {
		var octal strings.Builder
		for _, c := range right {
			fmt.Fprintf(&octal, `\%03o`, c)
		}
		return fmt.Errorf("%w; to write the %s encoding of %s to a file, use printf '%s'", err, encoding, bytes.TrimSpace(b), &octal)
	}
	return err
}

func checkJSON(shape *describe.Shape, b []byte) error {
	err := json.Unmarshal(b, reflect.New(typeOf(shape, false)).Interface())
	var typeErr *json.UnmarshalTypeError
	if !errors.As(err, &typeErr) {
		return err
	}
	where := ""
	if typeErr.Field != "" {
		where = typeErr.Field + ": "
	}
	return fmt.Errorf("%sgot a JSON %s, but the job expects %s", where, typeErr.Value, nameOf(typeErr.Type))
}

func checkMsgpack(shape *describe.Shape, b []byte) error {
	in := bytes.NewReader(b)
	err := msgpack.NewDecoder(in).DecodeValue(reflect.New(typeOf(shape, true)).Elem())
	if err == nil && in.Len() > 0 {
		err = fmt.Errorf("%d trailing bytes after the value", in.Len())
	}
	if err != nil {
		return fmt.Errorf("invalid MessagePack for the job's type: %w", err)
	}
	return nil
}

// nameOf describes a type returned by typeOf, for error messages.
func nameOf(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Int64:
		return "an integer"
	case reflect.Float64:
		return "a number"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	}
	if t == reflect.TypeFor[time.Time]() {
		return "a timestamp"
	}
	return "an object"
}

// typeOf builds a Go type from a shape. The type can accept more values than the job's own, because shapes do not
// record integer widths.
func typeOf(s *describe.Shape, isMsgpack bool) reflect.Type {
	anything := reflect.TypeFor[json.RawMessage]()
	if isMsgpack {
		anything = reflect.TypeFor[skipped]()
	}
	if s == nil {
		return anything
	}
	switch s.Kind {
	case describe.Text:
		return reflect.TypeFor[string]()
	case describe.Integer:
		return reflect.TypeFor[int64]()
	case describe.Number:
		return reflect.TypeFor[float64]()
	case describe.Boolean:
		return reflect.TypeFor[bool]()
	case describe.Time:
		return reflect.TypeFor[time.Time]()
	case describe.List:
		return reflect.SliceOf(typeOf(s.Items, isMsgpack))
	case describe.Map:
		if isMsgpack { // MessagePack map keys can have any type
			return anything
		}
		return reflect.MapOf(reflect.TypeFor[string](), typeOf(s.Items, isMsgpack))
	case describe.Object:
		fields := make([]reflect.StructField, len(s.Fields))
		for i, f := range s.Fields {
			name := strconv.Quote(f.Name + ",")
			fields[i] = reflect.StructField{
				Name: "F" + strconv.Itoa(i), Type: typeOf(f.Shape, isMsgpack), Tag: reflect.StructTag("json:" + name + " msgpack:" + name),
			}
		}
		return reflect.StructOf(fields)
	}
	return anything
}

// skipped accepts and discards any MessagePack value.
type skipped struct{}

// DecodeMsgpack implements msgpack.CustomDecoder.
func (*skipped) DecodeMsgpack(d *msgpack.Decoder) error { return d.Skip() }
