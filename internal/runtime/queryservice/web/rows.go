package web

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// A row is how one is shown.
type row struct {
	Key        json.RawMessage `json:"key,omitempty"`         // nil for what a processor keeps as one value
	KeyDisplay json.RawMessage `json:"key_display,omitempty"` // the readable form, if Key holds the stored bytes
	Start      string          `json:"start,omitempty"`       // of its window, or of the time for which a version held
	End        string          `json:"end,omitempty"`
	Value      json.RawMessage `json:"value"`
	Error      string          `json:"error,omitempty"` // why the value could not be rendered
	Time       string          `json:"time,omitempty"`  // event time of the latest record that went in
}

// found answers a question for one key.
type found struct {
	Found bool `json:"found"`
	*row
	AsOf string `json:"as_of"`
}

// A page answers a question for several rows.
type page struct {
	Rows []row  `json:"rows"`
	Next string `json:"next,omitempty"` // the parameter page of the question that goes on
	AsOf string `json:"as_of"`
}

func show(s query.Store, from query.Row) (row, error) {
	shown := row{Time: text(from.Time)}
	key, err := s.Codec.Key(from.Key)
	if err != nil {
		return row{}, fmt.Errorf("store %s: a key cannot be decoded: %w", s.Name, err)
	}
	value, err := s.Codec.Value(from.Value)
	if err != nil {
		return row{}, fmt.Errorf("store %s: the value of key %v cannot be decoded: %w", s.Name, key, err)
	}
	if key != nil || len(from.Key) > 0 {
		shown.Key, shown.KeyDisplay = listKey(s.Codec, key, from.Key)
	}
	if shown.Value, err = jsonview.Marshal(value); err != nil { // the other rows of the page are still of use
		shown.Error = "the value cannot be rendered as JSON: " + err.Error()
	}
	if !from.Window.IsZero() {
		shown.Start, shown.End = text(from.Window.StartMs()), text(from.Window.EndMs())
	}
	return shown, nil
}
