package fileimport

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/internal/job/describe"
)

// Text returns the contents of a file, decompressed and converted to UTF-8.
func Text(ctx context.Context, path string) (text string, err error) {
	err = readFile(ctx, path, func(r io.Reader) error {
		b, err := io.ReadAll(toUTF8(r, ""))
		text = string(b)
		return err
	})
	return text, err
}

// Table converts a delimited file to comma-separated UTF-8. Header names that match columns are respelled exactly as
// given, and rows keep their line numbers. For a file without a header, named is the comma-separated list of all column
// names.
func Table(ctx context.Context, path string, columns []string, named string) (table []byte, err error) {
	specs := []Spec{{File: path, Format: "csv"}}
	if named != "" {
		if err := NameColumns(specs, named); err != nil {
			return nil, fmt.Errorf("--columns %s: %w", named, err)
		}
	}
	shape := &describe.Shape{Kind: describe.Object}
	for _, c := range columns {
		shape.Fields = append(shape.Fields, describe.Field{Name: c, Shape: &describe.Shape{Kind: describe.Text}})
	}
	var out bytes.Buffer
	err = readFile(ctx, path, func(r io.Reader) error {
		limited := &rowLimiter{in: r}
		t, err := openCSV(toUTF8(limited, ""), limited, specs[0], columns, func(string, ...any) {})
		if err != nil {
			return err
		}
		w, line := csv.NewWriter(&out), 1
		write := func(cells []string) error {
			before := out.Len()
			err := w.Write(cells)
			w.Flush()
			line += bytes.Count(out.Bytes()[before:], []byte("\n"))
			return errors.Join(err, w.Error())
		}
		names := slices.Clone(t.columns)
		for i, name := range names {
			if f := fieldIndex(shape, name); f >= 0 {
				names[i] = shape.Fields[f].Name
			}
		}
		if err := write(names); err != nil {
			return err
		}
		for {
			limited.startRow()
			r, err := t.next()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			for ; line < r.line; line++ {
				out.WriteByte('\n')
			}
			cells := make([]string, len(names))
			for i, name := range t.columns {
				if v, ok := r.value.(object).find(name); ok {
					cells[i] = string(v.(cell))
				}
			}
			if err := write(cells); err != nil {
				return err
			}
		}
	})
	return out.Bytes(), err
}

// readFile calls read with the decompressed contents of a file and adds the file name to any error.
func readFile(ctx context.Context, path string, read func(io.Reader) error) error {
	in, err := openInput(ctx, path)
	if err != nil {
		return err
	}
	r, err := in.read(func(int) {})
	if err == nil {
		err = errors.Join(read(r), r.Close())
	}
	if err = errors.Join(err, in.close()); err != nil {
		return fmt.Errorf("%s: %w", in.name, err)
	}
	return nil
}
