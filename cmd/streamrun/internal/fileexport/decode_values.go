package fileexport

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/query/jsonview"
	"github.com/weirstream/weir/serde"
)

// A decoder converts an encoded key or value to JSON on one line.
type decoder func(encoded []byte) (json.RawMessage, error)

var null = json.RawMessage("null")

// decoders holds the decoder of each encoding, by the name that serde.Describe gives it. Dead-letter topics have no encoding.
var decoders = map[string]decoder{
	"json": compact, "msgpack": decodeWith(serde.MsgPack[any]()),
	"string": decodeWith(serde.String), "bytes": decodeWith(serde.String), "": decodeWith(serde.String),
	"int32": decodeWith(serde.Int32), "int64": decodeWith(serde.Int64), "float64": decodeWith(serde.Float64),
	"bool": decodeWith(serde.Bool), "uuid": decodeWith(serde.UUID), "time-ms": decodeWith(serde.Time),
}

func decoderOf(encoding string) (decoder, error) {
	name := encoding
	if strings.HasPrefix(encoding, "msgpack-") {
		name = "msgpack"
	}
	d := decoders[name]
	if d == nil {
		return nil, fmt.Errorf("only the job can decode encoding %s; write the results to a topic with serde.JSON as well, and save that",
			encoding)
	}
	return func(encoded []byte) (json.RawMessage, error) {
		if encoded == nil {
			return null, nil
		}
		return d(encoded)
	}, nil
}

func decodeWith[T any](s serde.Serde[T]) decoder {
	return func(encoded []byte) (json.RawMessage, error) {
		v, err := s.Decode(encoded)
		if err != nil {
			return nil, err
		}
		return jsonview.Marshal(v)
	}
}

// compact keeps the order of fields and the digits of numbers.
func compact(encoded []byte) (json.RawMessage, error) {
	if !utf8.Valid(encoded) {
		return nil, errors.New("invalid UTF-8 in JSON")
	}
	var line bytes.Buffer
	err := json.Compact(&line, encoded)
	return line.Bytes(), err
}

// ToJSON decodes a key or value without its type. It fails for encodings that only the job can decode.
func ToJSON(encoding string, encoded []byte) (json.RawMessage, error) {
	decode, err := decoderOf(encoding)
	if err != nil {
		return nil, err
	}
	return decode(encoded)
}
