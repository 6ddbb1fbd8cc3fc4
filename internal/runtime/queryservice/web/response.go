package web

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// row is the JSON form of a query.Row.
type row struct {
	Key        json.RawMessage `json:"key,omitempty"`         // nil for a single-value state variable
	KeyDisplay json.RawMessage `json:"key_display,omitempty"` // the readable form, if Key holds the stored bytes
	Start      string          `json:"start,omitempty"`       // start of the window, or of a version's validity
	End        string          `json:"end,omitempty"`
	Value      json.RawMessage `json:"value"`
	Error      string          `json:"error,omitempty"` // why the value could not be rendered
	Time       string          `json:"time,omitempty"`  // event time of the latest contributing record
}

// lookupResponse is the response to a single-key query.
type lookupResponse struct {
	Found bool `json:"found"`
	*row
	AsOf string `json:"as_of"`
}

// pageResponse is the response to a query for multiple rows.
type pageResponse struct {
	Rows []row  `json:"rows"`
	Next string `json:"next,omitempty"` // cursor to pass as the page parameter
	AsOf string `json:"as_of"`
}

func renderRow(s query.Store, from query.Row) (row, error) {
	out := row{Time: formatTime(from.Time)}
	key, err := s.Codec.Key(from.Key)
	if err != nil {
		return row{}, fmt.Errorf("store %s: a key cannot be decoded: %w", s.Name, err)
	}
	value, err := s.Codec.Value(from.Value)
	if err != nil {
		return row{}, fmt.Errorf("store %s: the value of key %v cannot be decoded: %w", s.Name, key, err)
	}
	if key != nil || len(from.Key) > 0 {
		out.Key, out.KeyDisplay = listKey(s.Codec, key, from.Key)
	}
	if out.Value, err = jsonview.Marshal(value); err != nil { // one bad value must not fail the whole page
		out.Error = "the value cannot be rendered as JSON: " + err.Error()
	}
	if !from.Window.IsZero() {
		out.Start, out.End = formatTime(from.Window.StartMs()), formatTime(from.Window.EndMs())
	}
	return out, nil
}
