package take

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

func newTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 3, ' ', 0) }

func list(ctx context.Context, w io.Writer, r Request) error {
	entries, err := savepoint.List(ctx, r.Location)
	switch {
	case err != nil:
		return err
	case r.JSON:
		return writeJSON(w, entries)
	case len(entries) == 0:
		_, err := fmt.Fprintf(w, "no savepoints in %s\n", r.Location)
		return err
	}
	return writeEntries(w, entries)
}

func writeEntries(w io.Writer, entries []savepoint.Entry) error {
	table := newTable(w)
	fmt.Fprintln(table, "ID\tAPPLICATION\tCREATED\tRECORDS\tSIZE\tSTATUS\tRELEASE\tBEFORE DEPLOYMENT")
	for _, e := range entries {
		created, status := e.Created.Format(time.RFC3339), e.Status
		if e.Drained {
			status += ", drained"
		}
		if e.ReplacedBy != "" {
			status += ", safety"
		}
		if e.Status == savepoint.Complete {
			fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\n", e.ID, e.App, created, e.Records, FormatBytes(e.Bytes), status,
				printable(e.Release), printable(e.Deployment))
		} else {
			fmt.Fprintf(table, "%s\t-\t%s\t-\t-\t%s\t-\t-\n", e.ID, created, status)
		}
	}
	return table.Flush()
}

// printable escapes the control characters in a field that the manifest does not restrict.
func printable(field string) string {
	quoted := strconv.Quote(cmp.Or(field, "-"))
	return quoted[1 : len(quoted)-1]
}

func show(ctx context.Context, w io.Writer, r Request) error {
	sp, err := savepoint.Open(ctx, r.Location)
	if err != nil {
		return err
	}
	m := sp.Manifest
	if r.JSON {
		return writeJSON(w, m)
	}
	records, bytes := m.Size()
	table := newTable(w)
	// Fields that the manifest does not restrict are quoted, so that they cannot act as terminal control sequences.
	fmt.Fprintf(table, "savepoint\t%s\napplication\t%s\ncreated\t%s by Weir %q\ncluster\t%q\n",
		m.ID, m.App, m.Created.Format(time.RFC3339), m.Weir, m.Cluster)
	fmt.Fprintf(table, "drained\t%t\npaused\t%v\nsize\t%d records, %s\n",
		m.Drained, time.Duration(m.PausedMs)*time.Millisecond, records, FormatBytes(bytes))
	fmt.Fprintln(table, "\nINTERNAL TOPIC\tROLE\tPARTITIONS\tRECORDS\tSIZE")
	for _, t := range m.Topics {
		if t.Role != "" {
			records, bytes := (&savepoint.Manifest{Files: m.FilesOf(t.Name)}).Size()
			fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%s\n", t.Name, printable(t.Role), t.Partitions(), records, FormatBytes(bytes))
		}
	}
	fmt.Fprintln(table, "\nINPUT\tPARTITION\tOFFSET\tEND\tWATERMARK")
	for _, o := range m.Offsets {
		t, _ := m.Topic(o.Topic)
		meta, _ := o.Meta()
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%s\n", o.Topic, o.Partition, o.Offset, t.Ends[o.Partition], formatWatermark(meta.Partition))
	}
	return table.Flush()
}

func formatWatermark(ms int64) string {
	switch ms {
	case eventtime.None:
		return "none"
	case eventtime.Infinite:
		return "end"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
