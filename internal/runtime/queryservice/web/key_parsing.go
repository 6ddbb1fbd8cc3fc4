package web

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// parseKey encodes a key parameter, which is in its readable form or holds the stored bytes.
func parseKey(c query.Codec, text string) (key []byte, err error) {
	defer func() {
		if r := recover(); r != nil { // the methods of a key type may be careless with bad input
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	if stored, ok := jsonview.Unescape(text); ok {
		_, err := c.Key(stored)
		return stored, err
	}
	return c.ParseKey(text)
}

// listKey returns a form of the key that parseKey maps back to the stored bytes. JSON loses invalid UTF-8, unexported fields,
// precision and more, so the readable form is tested. If it fails, it is returned as display only.
func listKey(c query.Codec, decoded any, stored []byte) (key, display json.RawMessage) {
	readable, err := jsonview.Marshal(decoded)
	if err == nil {
		if parsed, err := parseKey(c, jsonview.Text(readable)); err == nil && bytes.Equal(parsed, stored) {
			return readable, nil
		}
	}
	return json.RawMessage(`"` + jsonview.Escape(stored) + `"`), readable
}
