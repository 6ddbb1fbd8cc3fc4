package main

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/stateedit"
)

func stateImportCommand() *cobra.Command {
	var im stateedit.Import
	c := newTableCommand("import", []string{"FILE"}, func(c *tableCommand, job *cli.Job, args []string) error {
		spec, err := fileimport.Parse(c.options.Store + "=" + args[0])
		if err != nil {
			return err
		}
		shape, err := importShape(c, job, &spec, &im)
		if err != nil {
			return err
		}
		spool, err := os.CreateTemp("", "streamrun-import-")
		if err != nil {
			return cli.Failed(err)
		}
		defer os.Remove(spool.Name())
		if err := errors.Join(spoolRows(c.Command, spec, shape, spool), spool.Close()); err != nil {
			if inFile, ok := errors.AsType[*fileimport.FileError](err); ok { // the file is not given by --load here
				err = inFile.Err
			}
			return cli.Failed(err)
		}
		im.Path, im.Ignore, c.options.Import = spool.Name(), append(im.Ignore, spec.Key, spec.Time), &im
		return c.edit(job)
	})
	c.Short = "Insert the rows of a file into a table, unless their keys exist"
	c.Long = `import inserts the rows of a file whose keys have no row yet. It never overwrites a row, so it can be run again. To
bootstrap a table, finish the import before the job first starts.

FILE is read as by "streamrun dev --load", with the same options: 'accounts.csv?key=account&time=opened'. Its columns
are the fields of the value, unless --value names one column that holds the value. Without the key option, FILE is the
output of "streamrun state export", which is imported unchanged. The whole file is validated before anything is
written.

` + editHelp
	c.Example = `  streamrun state import ledger.job balances 'opening.csv?key=account&time=at' --execute
  streamrun state import counts.job totals 'totals.csv?key=word' --value count --execute`
	c.addEditFlags()
	c.Flags().StringVar(&im.Column, "value", "", "`column` that holds the whole value")
	c.Flags().StringSliceVar(&im.Ignore, "ignore", nil, "`columns` that are not fields of the value")
	return c.Command
}

// importShape returns the shape to which a file's rows are converted. It completes spec and im for the output of "state export",
// which needs no conversion.
func importShape(c *tableCommand, job *cli.Job, spec *fileimport.Spec, im *stateedit.Import) (*describe.Shape, error) {
	var out bytes.Buffer
	if err := job.Command(c.Command, stateedit.FormatCommand, c.options.Store, &out); err != nil {
		return nil, err
	}
	var shape *describe.Shape
	if err := json.Unmarshal(out.Bytes(), &shape); err != nil {
		return nil, cli.Failed(fmt.Errorf("cannot read the table's format; the job must not print to standard output: %w", err))
	}
	switch {
	case spec.Key == "":
		spec.Key, spec.Time, im.Column = "key", cmp.Or(spec.Time, "time"), cmp.Or(im.Column, "value")
		spec.Unicode = cmp.Or(spec.Unicode, fileimport.UnicodeKeep)
		return nil, nil
	case im.Column != "":
		return &describe.Shape{Kind: describe.Object, Fields: []describe.Field{{Name: im.Column, Shape: shape}}}, nil
	case shape != nil && shape.Kind != describe.Object && shape.Kind != describe.Map:
		return nil, fmt.Errorf("the values of table %s have no fields to fill from columns; name the one column that holds the "+
			"whole value with --value COLUMN", c.options.Store)
	}
	return shape, nil
}

// spoolRows writes the rows of a file to spool, in the form that the job reads.
func spoolRows(cmd *cobra.Command, spec fileimport.Spec, shape *describe.Shape, spool *os.File) error {
	loader := &fileimport.Loader{Notify: func(format string, args ...any) { fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...) }}
	if w := cli.NewWriter(cmd.ErrOrStderr()); w.IsTerminal() {
		loader.Bar = w
	}
	buffered := bufio.NewWriter(spool)
	rows := json.NewEncoder(buffered)
	err := loader.KeyedRows(cmd.Context(), spec, shape, func(key string, columns json.RawMessage, at time.Time) error {
		row := stateedit.FileRow{Key: key, Columns: columns}
		if !at.IsZero() {
			row.Time = new(at.UnixMilli())
		}
		return rows.Encode(row)
	})
	return errors.Join(err, buffered.Flush())
}
