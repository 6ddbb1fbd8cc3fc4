package fileexport

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// A File is a Spec that fits the job and the file system.
type File struct {
	converter
	path string // of the file to replace, after following a link
}

// Check finds out whether a topic can be saved, so that the user learns it before the job runs. It leaves no file behind.
func Check(spec Spec, topic describe.Topic) (*File, error) {
	c, err := newConverter(spec, topic)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", spec, err)
	}
	if info, err := os.Stat(spec.File); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%v: %s exists and is not a regular file; choose another name", spec, spec.File)
	}
	f := &File{c, spec.File}
	if target, err := filepath.EvalSymlinks(spec.File); err == nil {
		f.path = target
	}
	probe, err := createBeside(f.path)
	if err != nil {
		return nil, fmt.Errorf("%v: cannot create a file in %s: %w", spec, filepath.Dir(f.path), errors.Unwrap(err))
	}
	return f, errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// createBeside creates a temporary file that can be renamed to path. It has no more permissions than a file that is there.
func createBeside(path string) (*os.File, error) {
	mode := os.FileMode(0o666)
	if info, err := os.Stat(path); err == nil {
		mode = info.Mode().Perm()
	}
	return os.OpenFile(filepath.Join(filepath.Dir(path), ".streamrun-"+rand.Text()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
}

// records calls visit for some records, in the same order each time. It adds the record's position to an error of visit.
type records func(visit func(*kgo.Record) error) error

// A Summary describes a saved file.
type Summary struct {
	spec                      Spec
	rows, tombstones, escaped int
}

// String also mentions what a reader of the file might not expect.
func (s Summary) String() string {
	text := fmt.Sprintf("%8d rows of %s saved to %s", s.rows, s.spec.Topic, s.spec.File)
	if s.tombstones > 0 {
		text += fmt.Sprintf("; %d have no value, and ?latest would omit them as deleted", s.tombstones)
	}
	if s.escaped > 0 {
		text += fmt.Sprintf("; %d cells got a leading ' so that spreadsheets do not run them as formulas", s.escaped)
	}
	return text
}

// Save writes the records that are committed now, by partition and then by offset. opts configure further clients like cl. An existing
// file is replaced only by a complete one.
func (f *File) Save(ctx context.Context, cl *kgo.Client, opts []kgo.Opt) (Summary, error) {
	// A broker acknowledges a commit before it writes the markers, so the last stable offset may not cover the job's last results.
	ranges, err := topicio.Bounds(ctx, cl, topicio.HighWatermark, f.spec.Topic)
	if err != nil {
		return Summary{}, fmt.Errorf("%v: %w", f.spec, err)
	}
	partitions := slices.SortedFunc(maps.Keys(ranges), func(a, b client.TopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return f.replace(func(visit func(*kgo.Record) error) error {
		for _, p := range partitions {
			for r, err := range topicio.Scan(ctx, opts, topicio.Ranges{p: ranges[p]}) {
				if err != nil {
					return err
				}
				if err := visit(r); err != nil {
					return fmt.Errorf("partition %d, offset %d, key %s: %w", r.Partition, r.Offset, cli.Brief(cli.Printable(r.Key), 60), err)
				}
			}
		}
		return nil
	})
}

func (f *File) replace(all records) (s Summary, err error) {
	temporary, err := createBeside(f.path)
	if err != nil {
		return s, fmt.Errorf("%v: %w", f.spec, err)
	}
	buffered := bufio.NewWriter(temporary)
	s, err = f.write(buffered, all)
	if err = errors.Join(err, buffered.Flush(), temporary.Sync(), temporary.Close()); err == nil {
		err = os.Rename(temporary.Name(), f.path)
	}
	if err != nil {
		return s, fmt.Errorf("%v: %w", f.spec, errors.Join(err, os.Remove(temporary.Name())))
	}
	return s, nil
}

func (f *File) write(w io.Writer, selected records) (s Summary, err error) {
	if s.spec = f.spec; f.spec.Latest {
		if selected, err = latestOf(selected); err != nil {
			return s, err
		}
	}
	appendLine, table := f.appendJSON, &csvTable{index: map[string]int{}}
	if f.spec.extension() == ".csv" {
		if appendLine, err = f.startCSV(w, table, selected); err != nil {
			return s, err
		}
	}
	var line []byte
	err = selected(func(r *kgo.Record) (err error) {
		if line, err = appendLine(line[:0], r); err != nil {
			return err
		}
		if s.rows++; r.Value == nil {
			s.tombstones++
		}
		_, err = w.Write(line)
		return err
	})
	s.escaped = table.escaped
	return s, err
}

// startCSV reads the records once to write the header, and returns the function that formats a record.
func (f *File) startCSV(w io.Writer, table *csvTable, selected records) (func([]byte, *kgo.Record) ([]byte, error), error) {
	err := selected(func(r *kgo.Record) error {
		row, err := f.columns(r)
		return errors.Join(err, table.see(row))
	})
	if err == nil && len(table.names) == 0 { // a file without a header is not valid CSV to most readers
		row, _ := f.addedColumns(&kgo.Record{})
		for _, name := range f.declared {
			row = append(row, column{name: name})
		}
		err = table.see(row)
	}
	if err == nil {
		_, err = w.Write(table.appendHeader(nil))
	}
	return func(line []byte, r *kgo.Record) ([]byte, error) {
		row, err := f.columns(r)
		return table.appendRow(line, row), err
	}, err
}
