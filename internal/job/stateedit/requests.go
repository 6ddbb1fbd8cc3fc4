package stateedit

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/job/describe"
)

// Options are the arguments of EditCommand. Exactly one of Row and Import is set.
type Options struct {
	Store   string        `json:"store"`
	Row     *RowEdit      `json:"row,omitempty"`
	Import  *Import       `json:"import,omitempty"`
	Execute bool          `json:"execute,omitempty"`
	Wait    time.Duration `json:"wait,omitempty"` // how long a running job may make no progress; 0 does not wait for it
}

// A RowEdit sets or deletes one row. Values are JSON.
type RowEdit struct {
	Key      string  `json:"key"`
	Expected *string `json:"expected,omitempty"` // nil if the row must not exist
	Value    *string `json:"value,omitempty"`    // nil deletes the row
}

// An Import inserts the rows of a file whose keys are absent.
type Import struct {
	Path   string   `json:"path"`             // a file of FileRow as JSON lines
	Column string   `json:"column,omitempty"` // the column that holds the value; if empty, the columns are its fields
	Ignore []string `json:"ignore,omitempty"` // columns that need not be fields
}

// A FileRow is a row of an imported file, as streamrun has read it.
type FileRow struct {
	Key     string          `json:"key"`
	Columns json.RawMessage `json:"columns"`
	Time    *int64          `json:"time,omitempty"` // in ms
}

// each calls use with the key and the edit of every row. The edit has no batch yet.
func (o Options) each(t table, use func(key []byte, e operator.Edit) error) error {
	switch {
	case o.Import != nil:
		return o.Import.each(t, use)
	case o.Row == nil || o.Row.Expected == nil && o.Row.Value == nil:
		return errors.New("the job found no edit in the request from streamrun, so nothing was changed; use a streamrun of the " +
			"same Weir version as the job")
	}
	e := operator.Edit{Row: 1}
	key, err := t.parseKey(o.Row.Key)
	if err == nil && o.Row.Value != nil {
		e.Value, err = t.parseValue(json.RawMessage(*o.Row.Value))
	}
	if err == nil && o.Row.Expected != nil {
		if e.Expected, err = t.parseValue(json.RawMessage(*o.Row.Expected)); err != nil {
			err = fmt.Errorf("--expect: %w", err)
		}
	}
	if err != nil {
		return err
	}
	return use(key, e)
}

func (im *Import) each(t table, use func(key []byte, e operator.Edit) error) error {
	f, err := os.Open(im.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	rows := json.NewDecoder(bufio.NewReader(f))
	for n := int64(1); ; n++ {
		var row FileRow
		if err := rows.Decode(&row); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("cannot read row %d from %s: %w", n, im.Path, err)
		}
		key, kerr := t.parseKey(row.Key)
		value, verr := im.valueOf(t, row.Columns)
		if err := errors.Join(kerr, verr); err != nil {
			return fmt.Errorf("row %d: %w", n, err)
		}
		if err := use(key, operator.Edit{Row: n, Value: value, Time: row.Time}); err != nil {
			return err
		}
	}
}

// valueOf encodes the value in a row's columns.
func (im *Import) valueOf(t table, raw json.RawMessage) (*[]byte, error) {
	var columns map[string]json.RawMessage
	if err := json.Unmarshal(raw, &columns); err != nil {
		return nil, errors.New("the row has no named columns")
	}
	if im.Column != "" {
		if value, ok := columns[im.Column]; ok {
			return t.parseValue(value)
		}
		return nil, fmt.Errorf("column %q is missing or empty", im.Column)
	}
	maps.DeleteFunc(columns, func(name string, _ json.RawMessage) bool {
		isField := t.shape != nil && t.shape.Kind == describe.Object && fieldIndex(t.shape, name) >= 0
		return !isField && slices.ContainsFunc(im.Ignore, func(c string) bool { return strings.EqualFold(c, strings.TrimSpace(name)) })
	})
	value, err := json.Marshal(columns)
	if err != nil {
		return nil, err
	}
	return t.parseValue(value)
}
