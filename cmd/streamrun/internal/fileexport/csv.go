package fileexport

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/query/jsonview"
)

// maxColumns is the limit of common spreadsheets. A topic exceeds it if its values are maps with ever new keys.
const maxColumns = 16_384

// A csvTable formats rows as CSV. It must have seen all rows before it formats the first, because they may differ in their fields.
type csvTable struct {
	names   []string // in order of first appearance
	index   map[string]int
	cells   []json.RawMessage // scratch
	escaped int               // cells that would have been formulas
}

// see adds the columns of a row to the header.
func (t *csvTable) see(row []column) error {
	for _, c := range row {
		if _, known := t.index[c.name]; known {
			continue
		}
		if len(t.names) == maxColumns {
			return fmt.Errorf("the values have more than %d different fields; save them as .jsonl", maxColumns)
		}
		t.index[c.name], t.names, t.cells = len(t.names), append(t.names, c.name), append(t.cells, nil)
	}
	return nil
}

func (t *csvTable) appendHeader(line []byte) []byte {
	for i, name := range t.names {
		if i > 0 {
			line = append(line, ',')
		}
		line = t.appendText(line, name)
	}
	return append(line, '\n')
}

// appendRow appends one line. A null or missing field is an empty cell, an empty string is "", and nested values are JSON.
func (t *csvTable) appendRow(line []byte, row []column) []byte {
	clear(t.cells)
	for _, c := range row {
		t.cells[t.index[c.name]] = c.value
	}
	start := len(line)
	for i, cell := range t.cells {
		if i > 0 {
			line = append(line, ',')
		}
		if cell != nil && string(cell) != "null" {
			line = t.appendText(line, jsonview.Text(cell))
		}
	}
	if len(line) == start { // readers skip empty lines
		line = append(line, `""`...)
	}
	return append(line, '\n')
}

// appendText appends a cell. Unlike encoding/csv, it also quotes an empty text, and the separators that a spreadsheet may assume instead
// of the comma.
func (t *csvTable) appendText(line []byte, text string) []byte {
	if escaped := escapeFormulas(text); escaped != text {
		text = escaped
		t.escaped++
	}
	if text != "" && !strings.ContainsAny(text, ",;\t\"\r\n") && strings.TrimSpace(text) == text {
		return append(line, text...)
	}
	return append(append(append(line, '"'), strings.ReplaceAll(text, `"`, `""`)...), '"')
}

var (
	negativeNumber = regexp.MustCompile(`^-\d+(\.\d+)?([eE][-+]?\d+)?$`)
	// Some spreadsheets skip leading blanks, and accept the full-width forms of the signs.
	formula = regexp.MustCompile(`^[\pZ\pC"]*[-+=@\x{ff1d}\x{ff0b}\x{ff0d}\x{ff20}]`)
)

// escapeFormulas puts an apostrophe wherever a spreadsheet may begin a cell and evaluate it. That is not only at the start: one that
// splits at semicolons or tabs sees no quoted cell after a comma, and so also begins a cell after those and after a line break.
func escapeFormulas(text string) string {
	if !strings.ContainsAny(text, "-+=@\uff1d\uff0b\uff0d\uff20") || negativeNumber.MatchString(text) {
		return text
	}
	var out strings.Builder
	for text != "" {
		end := strings.IndexAny(text, ";\t\r\n") + 1
		if end == 0 {
			end = len(text)
		}
		if formula.MatchString(text[:end]) {
			out.WriteByte('\'')
		}
		out.WriteString(text[:end])
		text = text[end:]
	}
	return out.String()
}
