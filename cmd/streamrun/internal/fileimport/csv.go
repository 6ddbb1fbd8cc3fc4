package fileimport

import (
	"bufio"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
)

// A csvReader reads the rows of a delimited text file.
type csvReader struct {
	csv             *csv.Reader
	skippedLines    int // lines before the CSV data
	columns         []string
	explicitColumns bool  // the user supplied the column names
	order           []int // column indexes sorted by name, which is the field order in records
	rowOffset       int64 // byte offset of the current row, including preceding blank lines
}

// openCSV detects the layout from the start of text and reads the header. text reads from limited.
func openCSV(text io.Reader, limited *rowLimiter, s Spec, known []string, notify func(string, ...any)) (*csvReader, error) {
	in := bufio.NewReaderSize(text, headSize)
	for i := range s.Skip {
		limited.startRow()
		if _, err := in.ReadString('\n'); errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("?skip=%d skips the entire file", s.Skip)
		} else if err != nil {
			return nil, atLine(i+1, err)
		}
	}
	head, err := in.Peek(headSize)
	if err != nil && !errors.Is(err, io.EOF) && len(head) == 0 {
		return nil, err
	}
	l := detectLayout(string(head), err != nil, s, known)
	t := &csvReader{skippedLines: s.Skip + l.above, columns: s.Columns, explicitColumns: s.Columns != nil}
	for range l.above {
		if _, err := in.ReadString('\n'); err != nil {
			return nil, err
		}
	}
	if l.above > 0 && l.title != "" {
		notify("CSV data starts on line %d; skipping the title %q", t.skippedLines+1, l.title)
	}
	first := t.skippedLines + 1
	t.csv = csv.NewReader(&columnLimiter{in: in, separator: string(l.separator), line: first, rowLine: first})
	t.csv.Comma, t.csv.FieldsPerRecord, t.csv.ReuseRecord = l.separator, -1, true
	t.csv.TrimLeadingSpace = l.separator != '\t' && strings.Contains(string(head), string(l.separator)+` "`)
	if t.explicitColumns {
		err = t.checkExplicitColumns(s, known, l.header)
	} else {
		err = t.header(s, known)
	}
	if err != nil {
		return nil, err
	}
	for i := range t.columns {
		t.order = append(t.order, i)
	}
	missing := slices.DeleteFunc(slices.Clone(known), func(k string) bool {
		return slices.ContainsFunc(t.columns, func(c string) bool { return sameName(c, k) })
	})
	if len(missing) > 0 && len(t.columns) > 0 {
		notify("the file has no column for these fields of the job's input type: %s", formatNames(missing))
	}
	slices.SortStableFunc(t.order, func(a, b int) int { return cmp.Compare(t.columns[a], t.columns[b]) })
	return t, nil
}

// header reads the names of the columns.
func (t *csvReader) header(s Spec, known []string) error {
	names, err := t.csv.Read()
	if errors.Is(err, io.EOF) {
		return nil // empty file
	}
	if err != nil {
		return t.withLine(err)
	}
	line, _ := t.csv.FieldPos(0)
	line += t.skippedLines
	for _, name := range names {
		t.columns = append(t.columns, strings.TrimSpace(name))
	}
	const noHeaderHint = "if the file has no header, name its columns: ?columns=%s"
	suggested := cmp.Or(strings.Join(nonEmpty(s.Key, s.Time), ","), "id,at,name")
	for _, wanted := range slices.Concat(nonEmpty(s.Key, s.Time), s.Text, s.Number) {
		if !slices.ContainsFunc(t.columns, func(c string) bool { return sameName(c, wanted) }) {
			return fmt.Errorf("line %d: column %q not found; available columns: %s; "+noHeaderHint, line, wanted, formatNames(t.columns), suggested)
		}
	}
	isRead := usedColumns(s, known)
	if len(known) > 0 && !slices.ContainsFunc(t.columns, isRead) {
		return fmt.Errorf("line %d: none of the columns (%s) matches a field of the job's input type (%s); "+noHeaderHint,
			line, formatNames(t.columns), formatNames(known), suggested)
	}
	if i, j := t.findDuplicate(isRead, len(known) == 0); j > 0 {
		return fmt.Errorf("line %d: duplicate column name %s at positions %d and %d"+remedy.List(
			"rename one",
			"replace the header with ?columns=...&skip=%d",
		), line, t.columns[j], i+1, j+1, line)
	}
	return nil
}

// checkExplicitColumns validates user-supplied column names. --columns applies to all files, some of which may have a
// header.
func (t *csvReader) checkExplicitColumns(s Spec, known []string, header int) error {
	if header > 0 {
		header += t.skippedLines
		return fmt.Errorf("line %d is a header that repeats the given column names (%s): skip it with ?skip=%d",
			header, formatNames(t.columns), header)
	}
	if i, j := t.findDuplicate(usedColumns(s, known), len(known) == 0); j > 0 {
		return fmt.Errorf("duplicate column name %s at positions %d and %d: rename one", t.columns[j], i+1, j+1)
	}
	return nil
}

// usedColumns returns a predicate for the columns that the job reads or that supply the key or timestamp.
func usedColumns(s Spec, known []string) func(name string) bool {
	return func(name string) bool {
		return slices.ContainsFunc(slices.Concat(known, nonEmpty(s.Key, s.Time)), func(k string) bool { return sameName(k, name) })
	}
}

// findDuplicate returns the indexes of two columns with the same name, or 0, 0. Unless all is set, it ignores unused
// columns.
func (t *csvReader) findDuplicate(isRead func(string) bool, all bool) (first, second int) {
	for i, name := range t.columns {
		isUsed := isRead(name)
		duplicate := slices.IndexFunc(t.columns[:i], func(c string) bool { return c == name || (isUsed && sameName(c, name)) })
		if duplicate >= 0 && name != "" && (all || isUsed) {
			return duplicate, i
		}
	}
	return 0, 0
}

// nonEmpty returns names without the empty strings.
func nonEmpty(names ...string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return n == "" })
}

func (t *csvReader) next() (row, error) {
	for {
		t.rowOffset = t.csv.InputOffset()
		cells, err := t.csv.Read()
		if err != nil {
			return row{}, t.withLine(err)
		}
		if !slices.ContainsFunc(cells, func(c string) bool { return strings.TrimSpace(c) != "" }) {
			continue
		}
		line, _ := t.csv.FieldPos(0)
		line += t.skippedLines
		if len(cells) < len(t.columns) || slices.ContainsFunc(cells[len(t.columns):], func(c string) bool { return strings.TrimSpace(c) != "" }) {
			advice := ""
			if t.explicitColumns {
				advice = "; name every field with ?columns= or, for all files, --columns"
			}
			return row{}, fmt.Errorf("line %d: got %d fields, expected %d columns: %s%s",
				line, len(cells), len(t.columns), formatNames(t.columns), advice)
		}
		values := make(object, 0, len(t.columns))
		for _, i := range t.order {
			value := cells[i]
			if trimmed := strings.TrimSpace(value); trimmed != value && !t.isQuoted(cells, i) {
				value = trimmed
			}
			if t.columns[i] != "" || value != "" {
				values = append(values, member{t.columns[i], cell(value)})
			}
		}
		return row{line: line, value: values}, nil
	}
}

// isQuoted reports whether field i of the current row was quoted, which makes it wider in the file than its content.
// Only unquoted fields are trimmed.
func (t *csvReader) isQuoted(cells []string, i int) bool {
	line, column := t.csv.FieldPos(i)
	if i+1 < len(cells) {
		below, next := t.csv.FieldPos(i + 1)
		return below > line || next-column > len(cells[i])+len(string(t.csv.Comma))
	}
	first, _ := t.csv.FieldPos(0)
	lineEnd := 2
	return line > first || t.csv.InputOffset()-t.rowOffset > int64(column-1+len(cells[i])+lineEnd)
}

// withLine rewrites a CSV parse error with its line number in the file.
func (t *csvReader) withLine(err error) error {
	var p *csv.ParseError
	if !errors.As(err, &p) {
		return err
	}
	why := p.Err.Error()
	switch {
	case errors.Is(err, csv.ErrBareQuote):
		why = `bare " in an unquoted field; quote the field and double the inner quotes, as in "a ""quoted"" word"`
	case errors.Is(err, csv.ErrQuote):
		why = `quoted field does not end with a closing "`
	}
	return fmt.Errorf("line %d: %s", p.StartLine+t.skippedLines, why)
}
