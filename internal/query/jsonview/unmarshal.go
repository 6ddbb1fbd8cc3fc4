package jsonview

import (
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"strconv"
	"time"

	"github.com/weirstream/weir/window"
)

var unmarshalOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(unmarshalSpecial)))

// UnmarshalText reads the Text of a rendered key: JSON, or the contents of a JSON string.
func UnmarshalText(text string, into any, opts ...jsonv2.Options) error {
	options := jsonv2.JoinOptions(unmarshalOptions, jsonv2.JoinOptions(opts...))
	err := jsonv2.Unmarshal([]byte(text), into, options)
	if err == nil {
		return nil
	}
	if quoted, qerr := jsontext.AppendQuote(nil, text); qerr == nil && jsonv2.Unmarshal(quoted, into, options) == nil {
		return nil
	}
	return err
}

// unmarshalSpecial reads spans and non-finite numbers. errors.ErrUnsupported selects the default decoding.
func unmarshalSpecial(dec *jsontext.Decoder, pointer any) error {
	switch p := pointer.(type) {
	case *window.Span:
		var s struct{ Start, End *time.Time }
		if err := jsonv2.UnmarshalDecode(dec, &s); err != nil {
			return err
		}
		if s.Start == nil || s.End == nil {
			return errors.New("the JSON object for a time window must have both \"start\" and \"end\" fields")
		}
		*p = window.NewSpan(*s.Start, *s.End)
		return nil
	case json.Unmarshaler, jsonv2.UnmarshalerFrom, encoding.TextUnmarshaler:
		return errors.ErrUnsupported
	}
	v := reflect.ValueOf(pointer).Elem()
	if !v.CanFloat() || dec.PeekKind() != '"' {
		return errors.ErrUnsupported
	}
	token, err := dec.ReadToken()
	if err != nil {
		return err
	}
	f, err := strconv.ParseFloat(token.String(), v.Type().Bits())
	v.SetFloat(f)
	return err
}
