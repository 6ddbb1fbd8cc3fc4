package fileimport

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/serde"
)

// encode serializes v like the serde named by encoding. raw holds the original bytes from the file, or is nil if v was
// modified.
func encode(encoding string, v any, raw []byte, isMsgpack bool) ([]byte, error) {
	switch {
	case raw != nil && (encoding == "json" && !isMsgpack || strings.HasPrefix(encoding, "msgpack") && isMsgpack):
		return raw, nil
	case encoding == "json":
		return appendJSON(nil, v)
	case encoding == "string" || encoding == "bytes":
		if text, ok := v.(string); ok {
			return []byte(text), nil
		}
		if raw != nil && !isMsgpack {
			return raw, nil
		}
		return json.Marshal(v)
	case strings.HasPrefix(encoding, "msgpack"):
		return msgpack.Marshal(toMsgpack(v))
	}
	return encodeScalar(encoding, formatValue(v))
}

// formatValue returns v as plain text.
func formatValue(v any) string {
	switch v := v.(type) {
	case cell:
		return string(v)
	case string:
		return v
	case time.Time:
		return v.UTC().Format(time.RFC3339Nano)
	case object, []any:
		b, _ := json.Marshal(v)
		return string(b)
	}
	return fmt.Sprint(v)
}

// encodeScalar parses text and serializes it as a number, bool or UUID.
func encodeScalar(encoding, text string) ([]byte, error) {
	text = strings.TrimSpace(text)
	switch encoding {
	case "int64", "int32", "uint64", "uint32":
		size, _ := strconv.Atoi(encoding[len(encoding)-2:])
		n, ok := normalizeNumber(text, '.')
		if ok = ok && plain.MatchString(text); ok {
			n, ok = toInteger(n)
		}
		var v int64
		var err error
		if encoding[0] == 'u' {
			var u uint64
			u, err = strconv.ParseUint(string(n), 10, size)
			v = int64(u)
		} else {
			v, err = strconv.ParseInt(string(n), 10, size)
		}
		if !ok || err != nil {
			return nil, fmt.Errorf("%s is not an integer or is out of range for %s", text, encoding)
		}
		if size == 32 {
			return serde.Int32.Append(nil, int32(v))
		}
		return serde.Int64.Append(nil, v)
	case "float64":
		n, ok := normalizeNumber(text, '.')
		v, err := n.Float64()
		if !ok || err != nil || !plain.MatchString(text) {
			return nil, fmt.Errorf("%s is not a number", text)
		}
		return serde.Float64.Append(nil, v)
	case "bool":
		v, ok := boolWords[strings.ToLower(text)]
		if !ok {
			return nil, fmt.Errorf("%s is neither true nor false", text)
		}
		return serde.Bool.Append(nil, v)
	case "uuid":
		v, err := uuid.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("%s is not a valid UUID", text)
		}
		return serde.UUID.Append(nil, v)
	}
	return nil, unsupportedEncodingError{encoding}
}

// unsupportedEncodingError reports an encoding that only the job's own serde can produce.
type unsupportedEncodingError struct{ encoding string }

func (e unsupportedEncodingError) Error() string {
	return fmt.Sprintf("cannot load a file into encoding %s; supported encodings are json, msgpack, string, numbers, bool and uuid",
		e.encoding)
}

// toMsgpack converts the JSON numbers in v to Go numbers for MessagePack encoding.
func toMsgpack(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := strconv.ParseInt(string(v), 10, 64); err == nil {
			return n
		}
		if n, err := strconv.ParseUint(string(v), 10, 64); err == nil {
			return n
		}
		n, _ := v.Float64() // fails only on overflow, which yields infinity
		return n
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = toMsgpack(v[i])
		}
		return list
	}
	return v
}

// EncodeMsgpack implements msgpack.CustomEncoder.
func (o object) EncodeMsgpack(e *msgpack.Encoder) error {
	if err := e.EncodeMapLen(len(o)); err != nil {
		return err
	}
	for _, m := range o {
		if err := e.EncodeString(m.name); err != nil {
			return err
		}
		if err := e.Encode(toMsgpack(m.value)); err != nil {
			return err
		}
	}
	return nil
}
