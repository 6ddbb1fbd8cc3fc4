package load

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/job/describe"
)

// A file is one --load: records for a topic.
type file struct {
	spec  Spec
	topic describe.Topic
	in    *input
	fit   *fitter
	say   func(format string, args ...any)
	read  func(n int) // told of bytes that were read

	isPacked bool
	missing  int      // records without the column that is to be the key
	names    []string // of the columns of the first record
	odd      int      // records that are loaded as they are, though they are not what the job takes
	oddFirst error
	count    int
}

// formats are what files are, by their extension.
var formats = map[string]string{
	".jsonl": "json", ".ndjson": "json", ".json": "json", ".csv": "csv", ".tsv": "csv", ".tab": "csv",
	".msgpack": "msgpack", ".mp": "msgpack", ".txt": "text",
}

// takes is what the topic's values must be, nil if that is not known.
func (f *file) takes() *describe.Shape {
	if f.topic.Takes == nil {
		return nil
	}
	return f.topic.Takes.Value
}

// open looks at the head of the file, and returns its rows.
func (f *file) open(r io.Reader) (rows, error) {
	format := f.spec.Format
	if format == "" {
		format = formats[extension(f.spec.File)]
	}
	f.isPacked = format == "msgpack"
	if f.isPacked {
		return &packed{d: msgpack.NewDecoder(bufio.NewReader(r))}, nil
	}
	if format == "text" && f.topic.Value == "bytes" && f.spec.Encoding == "" {
		return &textLines{lineReader{in: bufio.NewReader(r)}}, nil // whatever they are
	}
	text := bufio.NewReaderSize(plainText(r, f.spec.Encoding), headSize)
	if format == "" {
		var err error
		if format, err = f.guess(text); err != nil {
			return nil, err
		}
	}
	switch format {
	case "json":
		var scan *scanner
		if f.topic.Value == "json" {
			scan = &scanner{spec: f.spec, takes: f.takes()}
		}
		return openJSON(text, scan, f.takes(), f.say)
	case "csv":
		var known []string
		if t := f.takes(); t != nil {
			for _, field := range t.Fields {
				known = append(known, field.Name)
			}
		}
		return openTable(text, f.spec, known, f.say)
	}
	return &textLines{lineReader{in: text}}, nil
}

// guess tells the format of standard input, which has no name, from how it begins.
func (f *file) guess(text *bufio.Reader) (string, error) {
	if f.spec.File != Stdin {
		return "", fmt.Errorf("what is in a %q file is not known; .csv, .tsv, .jsonl, .json, .msgpack and .txt are: say ?format=csv, "+
			"json, msgpack or text", extension(f.spec.File))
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
	f.say("it is taken for %s; ?format= says otherwise", format)
	return format, nil
}

// each makes a record of each row. It may end with errAgain.
func (f *file) each(ctx context.Context, use func(*kgo.Record) error) error {
	in, err := f.in.read(f.read)
	if err != nil {
		return f.named(0, err)
	}
	defer in.Close()
	f.count, f.missing, f.odd, f.oddFirst = 0, 0, 0, nil
	list, err := f.open(in)
	if err != nil {
		return f.named(0, err)
	}
	var last kgo.Record
	for {
		r, err := list.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return f.named(0, err)
		}
		record, err := f.record(r)
		if err != nil {
			return f.named(r.line, err)
		}
		if r.wrong != nil {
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

// named says in which file an error is, and on which line if it does not itself.
func (f *file) named(line int, err error) error {
	switch {
	case errors.Is(err, errAgain) || errors.Is(err, context.Canceled):
		return err
	case line == 0:
		return fmt.Errorf("--load %s: %w", f.in.name, err)
	case f.isPacked:
		return fmt.Errorf("--load %s: value %d: %w", f.in.name, line, err)
	}
	return fmt.Errorf("--load %s: line %d: %w", f.in.name, line, err)
}

// settled is an error if the file, read to its end, leaves something open.
func (f *file) settled() error {
	err := f.fit.settled()
	switch {
	case err != nil:
	case f.count == 0:
		err = errors.New("there is nothing to load: it holds no records")
	case f.spec.Key != "" && f.missing == f.count:
		err = fmt.Errorf("there is no column %q, but %s", f.spec.Key, listing(f.names))
	default:
		return nil
	}
	return f.named(0, err)
}

// notes are what was found out, and may be meant otherwise.
func (f *file) notes() (list []string) {
	add := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	if f.odd > 0 {
		add("%d of %d records are not what the job reads, and are loaded as they are: %v", f.odd, f.count, f.oddFirst)
	}
	if missing := f.missing - f.odd; f.spec.Key != "" && missing > 0 {
		add("%d of %d records have no %s, and so no key", missing, f.count, f.spec.Key)
	}
	if n := f.fit.numbers; n.decimal == ',' && n.since.line > 0 {
		add("numbers have a decimal comma, as %s on line %d; ?decimal=point says otherwise", n.since.text, n.since.line)
	}
	if q := f.fit.quoted; q.line > 0 {
		add("text is taken for the number that the job wants, as %q on line %d", q.text, q.line)
	}
	for _, name := range slices.Sorted(maps.Keys(f.fit.columns)) {
		switch c := f.fit.columns[name]; {
		case c.asked || c.odd.line == 0:
		case c.isText:
			add("column %s stays text, as %s on line %d; ?number=%s makes numbers of it", name, c.odd.text, c.odd.line, name)
		default:
			add("column %s holds numbers, as %s on line %d; ?text=%s keeps it as it is", name, c.odd.text, c.odd.line, name)
		}
	}
	return list
}
