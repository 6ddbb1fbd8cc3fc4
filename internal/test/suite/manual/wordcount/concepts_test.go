package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// The columns of the tables in docs/concepts/time.md.
const (
	labelColumn = iota // a letter, or a partition number
	timeColumn
	carriedColumn
	lateColumn
	watermarkColumn
	emitsColumn
)

var (
	counted    = stream.NewTopic("counted", serde.Windowed(serde.String), serde.Int64)
	tooLate    = stream.NewTopic("too-late", serde.String, serde.String)
	twoMinutes = watermark.Bounded(2 * time.Minute)
)

// timeTables returns the cells of the page's tables, without their headings.
func timeTables(t *testing.T) (tables [][][]string) {
	page, err := os.ReadFile("../../../../../docs/concepts/time.md")
	require.NoError(t, err)
	for paragraph := range strings.SplitSeq(string(page), "\n\n") {
		if !strings.HasPrefix(paragraph, "|") {
			continue
		}
		var rows [][]string
		for _, line := range strings.Split(paragraph, "\n")[2:] {
			cells := strings.Split(line[1:len(line)-1], "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			rows = append(rows, cells)
		}
		tables = append(tables, rows)
	}
	return tables
}

type windowing func(stream.Grouped[string, string]) (stream.WindowedTable[string, int64], stream.Stream[string, string])

func tumbling(grace time.Duration) windowing {
	return func(g stream.Grouped[string, string]) (stream.WindowedTable[string, int64], stream.Stream[string, string]) {
		w := g.Windowed(window.Tumbling(10 * time.Minute).Grace(grace))
		return w.Count("orders"), w.Late()
	}
}

func sessions(g stream.Grouped[string, string]) (stream.WindowedTable[string, int64], stream.Stream[string, string]) {
	w := g.Sessions(window.Gap(5 * time.Minute))
	return w.Count("orders"), w.Late()
}

func clock(ms int64) string {
	if ms == eventtime.None {
		return "none"
	}
	return time.UnixMilli(ms).UTC().Format("15:04")
}

// replay sends the records in the first two columns of rows, and returns the table with the other columns as observed.
func replay(t *testing.T, rows [][]string, partitions int, windows windowing) (got [][]string) {
	top := stream.New("shop")
	counts, late := windows(top.Stream(lines, stream.Watermarks(twoMinutes)).GroupBy("all", stream.Identity))
	counts.Final().SelectKeyRecord(stream.WindowKey).To(counted)
	late.To(tooLate)
	d := streamtest.New(t, top, streamtest.Partitions(partitions))

	tracked := make([]*eventtime.Partition, partitions)
	watermarks := make([]int64, partitions)
	for p := range tracked {
		tracked[p], watermarks[p] = eventtime.NewPartition(eventtime.Strategy(twoMinutes), eventtime.None), eventtime.None
	}
	for _, row := range rows {
		p, _ := strconv.Atoi(row[labelColumn]) // a letter means partition 0
		at, err := time.Parse(time.DateTime, "2026-01-01 "+row[timeColumn]+":00")
		require.NoError(t, err)
		d.SendBytes(lines.Name, p, nil, []byte("order"), at)

		cells := []string{row[labelColumn], row[timeColumn], carriedColumn: clock(watermarks[p]), lateColumn: "no", emitsColumn: ""}
		tracked[p].Observe(at.UnixMilli())
		watermarks[p] = tracked[p].Watermark()
		cells[watermarkColumn] = clock(slices.Min(watermarks))
		if len(d.Values(tooLate)) > 0 {
			cells[lateColumn] = "yes"
		}
		for _, r := range d.Received(counted) {
			cells[emitsColumn] += fmt.Sprintf("%s–%s: %d", clock(r.Key.Span.StartMs()), clock(r.Key.Span.EndMs()), r.Value)
		}
		got = append(got, cells)
	}
	return got
}

func TestTimePageShowsActualResults(t *testing.T) {
	tables := timeTables(t)
	require.Len(t, tables, 3)
	require.Equal(t, tables[0], replay(t, tables[0], 1, tumbling(0)))
	require.Equal(t, tables[1], replay(t, tables[1], 2, tumbling(0)))
	require.Equal(t, tables[2], replay(t, tables[2], 1, sessions))

	// With grace, the page says that E is counted, and that it takes an order of 12:15 to close the window.
	got := replay(t, append(tables[0], []string{"G", "12:14"}, []string{"H", "12:15"}), 1, tumbling(3*time.Minute))
	require.Equal(t, "12:00–12:10: 3", got[len(got)-1][emitsColumn])
}
