package load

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

// Decodes returns why a job cannot decode bytes. encoding is the name of their serde,
// and shape what the job makes of them, nil if that is not known. What only the job
// itself can read is taken for right.
func Decodes(encoding string, shape *describe.Shape, b []byte) error {
	switch encoding {
	case "json":
		return decodesJSON(shape, b)
	case "int64", "uint64", "time-ms":
		return decodesScalar(serde.Int64, encoding, b)
	case "int32", "uint32":
		return decodesScalar(serde.Int32, encoding, b)
	case "float64":
		return decodesScalar(serde.Float64, encoding, b)
	case "bool":
		return decodesScalar(serde.Bool, encoding, b)
	case "uuid":
		return decodesScalar(serde.UUID, encoding, b)
	}
	if strings.HasPrefix(encoding, "msgpack") && encoding != "msgpack-own" {
		return decodesMsgpack(shape, b)
	}
	return nil
}

// decodesScalar helps who has typed a number: its digits are not its bytes.
func decodesScalar[T any](s serde.Serde[T], encoding string, b []byte) error {
	_, err := s.Decode(b)
	if err == nil {
		return nil
	}
	if right, serr := scalar(encoding, string(b)); serr == nil {
		var octal strings.Builder
		for _, c := range right {
			fmt.Fprintf(&octal, `\%03o`, c)
		}
		return fmt.Errorf("%w; as %s, %s is what printf '%s' writes to a file", err, encoding, bytes.TrimSpace(b), &octal)
	}
	return err
}

func decodesJSON(shape *describe.Shape, b []byte) error {
	err := json.Unmarshal(b, reflect.New(typeOf(shape, false)).Interface())
	var misfit *json.UnmarshalTypeError
	if !errors.As(err, &misfit) {
		return err
	}
	where := ""
	if misfit.Field != "" {
		where = misfit.Field + ": "
	}
	return fmt.Errorf("%sit is a JSON %s, and the job takes %s there", where, misfit.Value, nameOf(misfit.Type))
}

func decodesMsgpack(shape *describe.Shape, b []byte) error {
	in := bytes.NewReader(b)
	err := msgpack.NewDecoder(in).DecodeValue(reflect.New(typeOf(shape, true)).Elem())
	if err == nil && in.Len() > 0 {
		err = fmt.Errorf("%d bytes follow the value", in.Len())
	}
	if err != nil {
		return fmt.Errorf("it is not the MessagePack that the job takes: %w", err)
	}
	return nil
}

// nameOf is what a type is called that typeOf has made.
func nameOf(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "text"
	case reflect.Int64:
		return "a whole number"
	case reflect.Float64:
		return "a number"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	}
	if t == reflect.TypeFor[time.Time]() {
		return "a time"
	}
	return "an object"
}

// typeOf makes a Go type of a shape, which takes what the job's own type does, or
// more: the shape does not say how large numbers may be.
func typeOf(s *describe.Shape, isPacked bool) reflect.Type {
	anything := reflect.TypeFor[json.RawMessage]()
	if isPacked {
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
		return reflect.SliceOf(typeOf(s.Items, isPacked))
	case describe.Map:
		if isPacked { // its keys may be anything
			return anything
		}
		return reflect.MapOf(reflect.TypeFor[string](), typeOf(s.Items, isPacked))
	case describe.Object:
		fields := make([]reflect.StructField, len(s.Fields))
		for i, f := range s.Fields {
			name := strconv.Quote(f.Name + ",")
			fields[i] = reflect.StructField{
				Name: "F" + strconv.Itoa(i), Type: typeOf(f.Shape, isPacked), Tag: reflect.StructTag("json:" + name + " msgpack:" + name),
			}
		}
		return reflect.StructOf(fields)
	}
	return anything
}

// skipped takes any value of MessagePack.
type skipped struct{}

// DecodeMsgpack implements msgpack.CustomDecoder.
func (*skipped) DecodeMsgpack(d *msgpack.Decoder) error { return d.Skip() }
