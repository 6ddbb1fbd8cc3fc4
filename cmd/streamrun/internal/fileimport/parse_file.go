package fileimport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/transform"

	"github.com/weirstream/weir/internal/job/describe"
)

// A file converts the input of one --load flag to records.
type file struct {
	spec    Spec
	topic   describe.Topic
	in      *input
	coercer *coercer
	notify  func(format string, args ...any)
	onRead  func(n int) // called with the number of bytes read

	isMsgpack    bool
	isCSV        bool
	normalized   bool     // NFC has changed the text
	missing      int      // records without the key column
	names        []string // column names of the first record
	invalid      int      // records that the job cannot decode, which are loaded unchanged
	firstInvalid error
	count        int
	nullText     occurrence // the first declared text column in which NA was read as NULL
}

// formats maps file extensions to formats.
var formats = map[string]string{
	".jsonl": "json", ".ndjson": "json", ".json": "json", ".csv": "csv", ".tsv": "csv", ".tab": "csv",
	".msgpack": "msgpack", ".mp": "msgpack", ".txt": "text",
}

// valueShape returns the shape of the topic's value type, or nil if it is unknown.
func (f *file) valueShape() *describe.Shape {
	if f.topic.Takes == nil {
		return nil
	}
	return f.topic.Takes.Value
}

// open determines the file's format and returns a reader for its rows.
func (f *file) open(limited *rowLimiter) (rowReader, error) {
	var r io.Reader = limited
	format := f.spec.Format
	if format == "" {
		format = formats[extension(f.spec.File)]
	}
	f.isMsgpack = format == "msgpack"
	if f.isMsgpack {
		return openMsgpack(r), nil
	}
	if format == "text" && f.topic.Value == "bytes" && f.spec.Encoding == "" {
		return &textLines{lineReader{in: bufio.NewReader(r)}}, nil // raw bytes need no charset conversion
	}
	if r = toExactUTF8(r, f.spec.Encoding); f.spec.Unicode != UnicodeKeep {
		r = transform.NewReader(r, normalizer{&f.normalized})
	}
	text := bufio.NewReaderSize(r, headSize)
	if format == "" {
		var err error
		if format, err = f.detectFormat(text); err != nil {
			return nil, err
		}
	}
	switch f.isCSV = format == "csv"; format {
	case "json":
		var scan *scanner
		if f.topic.Value == "json" && f.declared() == nil {
			scan = &scanner{spec: f.spec, shape: f.valueShape()}
		}
		return openJSON(text, scan, f.valueShape(), f.notify)
	case "csv":
		var known []string
		if t := f.valueShape(); t != nil {
			for _, field := range t.Fields {
				known = append(known, field.Name)
			}
		}
		return openCSV(text, limited, f.spec, known, f.notify)
	}
	return &textLines{lineReader{in: text}}, nil
}

// detectFormat infers the format of standard input from its first bytes.
func (f *file) detectFormat(text *bufio.Reader) (string, error) {
	if f.spec.File != Stdin {
		return "", fmt.Errorf("unknown file extension %q (supported: .csv, .tsv, .jsonl, .json, .msgpack, .txt): set "+
			"?format=csv, json, msgpack or text", extension(f.spec.File))
	}
	head, _ := text.Peek(headSize)
	i := slices.IndexFunc(head, func(c byte) bool { return !isSpace(c) })
	format := "csv"
	switch {
	case i >= 0 && (head[i] == '{' || head[i] == '['):
		format = "json"
	case f.topic.Value != "json" && (len(f.topic.Value) < 7 || f.topic.Value[:7] != "msgpack"):
		format = "text"
	}
	f.notify("detected format %s; override with ?format=", format)
	return format, nil
}

// each converts every row to a record and passes it to use. It may return errRescan.
func (f *file) each(ctx context.Context, use func(*kgo.Record) error) error {
	in, err := f.in.read(f.onRead)
	if err != nil {
		return f.wrapError(0, err)
	}
	defer in.Close()
	f.count, f.missing, f.invalid, f.firstInvalid = 0, 0, 0, nil
	f.coercer.startPass()
	limited := &rowLimiter{in: in}
	list, err := f.open(limited)
	if err != nil {
		return f.wrapError(0, err)
	}
	last := kgo.Record{Timestamp: f.spec.DefaultTime}
	for {
		limited.startRow()
		r, err := list.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return f.wrapError(0, err)
		}
		record, err := f.record(r)
		if err != nil {
			return f.wrapError(r.line, err)
		}
		if r.parseErr != nil {
			record.Timestamp = last.Timestamp
		}
		last.Timestamp = record.Timestamp
		f.count++
		if f.count%1000 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if err := use(record); err != nil {
			return err
		}
	}
}

// A FileError is a problem with a file of the flag --load. Err starts with the name of the file.
type FileError struct{ Err error }

func (e *FileError) Error() string { return "--load " + e.Err.Error() }
func (e *FileError) Unwrap() error { return e.Err }

// wrapError adds the file name to err, and the line number unless it is 0.
func (f *file) wrapError(line int, err error) error {
	switch {
	case errors.Is(err, errRescan) || errors.Is(err, context.Canceled):
		return err
	case line == 0:
		return &FileError{fmt.Errorf("%s: %w", f.in.name, err)}
	case f.isMsgpack:
		return &FileError{fmt.Errorf("%s: value %d: %w", f.in.name, line, err)}
	}
	return &FileError{fmt.Errorf("%s: line %d: %w", f.in.name, line, err)}
}

// validate returns an error if the fully read file is ambiguous, empty or lacks the key column.
func (f *file) validate() error {
	err := f.coercer.checkUnambiguous()
	switch {
	case err != nil:
	case f.count == 0:
		err = errors.New("the file contains no records")
	case f.spec.Key != "" && f.missing == f.count:
		err = fmt.Errorf("column %q not found; available columns: %s", f.spec.Key, formatNames(f.names))
	default:
		return nil
	}
	return f.wrapError(0, err)
}

// notes returns notices about invalid records and about inferences that the user may want to override.
func (f *file) notes() (list []string) {
	add := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	if f.invalid > 0 {
		add("%d of %d records do not match the job's input type and are loaded unchanged: %v", f.invalid, f.count, f.firstInvalid)
	}
	if missing := f.missing - f.invalid; f.spec.Key != "" && missing > 0 {
		add("%d of %d records have no %s field and get a null key", missing, f.count, f.spec.Key)
	}
	if f.declared() == nil { // a SQL table reads a missing value as NULL
		list = append(list, f.coercer.empty.notes(f.count)...)
	}
	if at := f.nullText; at.line > 0 {
		add(`NA is loaded as NULL, as in text column %s on line %d; to keep it and empty text, name another marker: ?none=\N`, at.text, at.line)
	}
	if n := f.coercer.numbers; n.decimal == ',' && n.inferredFrom.line > 0 {
		add("detected a decimal comma from %s on line %d; override with ?decimal=point", n.inferredFrom.text, n.inferredFrom.line)
	}
	if q := f.coercer.quoted; q.line > 0 {
		add("converting strings to numbers where the job expects numbers, such as %q on line %d", q.text, q.line)
	}
	for _, name := range slices.Sorted(maps.Keys(f.coercer.columns)) {
		if c := f.coercer.columns[name]; c.ambiguous.line > 0 {
			add("column %s is loaded as text because of %s on line %d; override with ?number=%s", name, c.ambiguous.text, c.ambiguous.line, name)
		}
	}
	return append(list, f.coercer.timeWarnings()...)
}
