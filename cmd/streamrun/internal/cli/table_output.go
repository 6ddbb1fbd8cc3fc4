package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// A Table prints rows of text in aligned columns.
type Table struct{ w *tabwriter.Writer }

// NewTable returns a Table with the given column headings.
func NewTable(w io.Writer, columns ...string) *Table {
	t := &Table{tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)}
	upper := make([]any, len(columns))
	for i, c := range columns {
		upper[i] = strings.ToUpper(c)
	}
	t.Row(upper...)
	return t
}

// Row adds a row. Empty cells are printed as "-".
func (t *Table) Row(cells ...any) {
	texts := make([]string, len(cells))
	for i, c := range cells {
		if texts[i] = fmt.Sprint(c); texts[i] == "" {
			texts[i] = "-"
		}
	}
	fmt.Fprintln(t.w, strings.Join(texts, "\t"))
}

// Flush computes the column widths and writes the buffered rows.
func (t *Table) Flush() error { return t.w.Flush() }
