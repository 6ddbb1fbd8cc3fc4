package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

var systemTitles = map[string]string{weir: "Weir", weirBase: "Weir, base", kstreams: "Kafka Streams", floor: "Floor, one hop"}

// A column is a heading and the text of its cells.
type column struct {
	title string
	text  func(benchCase) string
}

// writeTables writes the results as Markdown.
func writeTables(w io.Writer, cases []benchCase, s resultSet) {
	writeMainTables(w, cases, s)
	writeTable(w, "Peak resident memory, in MiB.", cases, s.perSystem(s.memoryText))
}

func writeMainTables(w io.Writer, cases []benchCase, s resultSet) {
	steady := slices.DeleteFunc(slices.Clone(cases), func(c benchCase) bool { return c.rate == backlog })
	backlogs := slices.DeleteFunc(slices.Clone(cases), func(c benchCase) bool { return c.rate != backlog })
	writeTable(w, "End-to-end latency in ms: p50 / p99. Ratios are of p50, with the floor multiplied by the job's hops.", steady,
		append(s.perSystem(s.figures(p50, p99)),
			column{"Weir / floor", func(c benchCase) string { return s.ratio(c, weir, floor, c.job.hops) }},
			column{"Base / floor", func(c benchCase) string { return s.ratio(c, weirBase, floor, c.job.hops) }},
			column{"Kafka Streams / Weir", func(c benchCase) string { return s.ratio(c, kstreams, weir, 1) }}))
	writeTable(w, "Backlog in thousand records per second, and as a share of the rate with a round trip of 0 ms.", backlogs,
		s.perSystem(s.backlogText))
	writeTable(w, "CPU time of the job / CPU time of the brokers, in % of a core / commits per second.", cases,
		s.perSystem(s.figures(jobCPU, brokerCPU, commitsPerSecond)))
}

// perSystem returns a column for each system. text is called only for cells whose runs all succeeded.
func (s resultSet) perSystem(text func(c benchCase, system string) string) (columns []column) {
	for _, system := range systems {
		columns = append(columns, column{systemTitles[system], func(c benchCase) string {
			switch reps := s.of(c, system); {
			case len(reps) == 0:
				return ""
			case reps.failed():
				return "failed"
			}
			return text(c, system)
		}})
	}
	return columns
}

func (s resultSet) figures(figures ...func(result) float64) func(benchCase, string) string {
	return func(c benchCase, system string) string {
		var texts []string
		for _, figure := range figures {
			texts = append(texts, measure.Formatted(s.of(c, system).median(figure)))
		}
		return strings.Join(texts, " / ")
	}
}

// ratio divides the median latency of a system by a multiple of another's.
func (s resultSet) ratio(c benchCase, system, other string, multiple int) string {
	ratio := s.of(c, system).median(p50) / (float64(multiple) * s.of(c, other).median(p50))
	if math.IsNaN(ratio) {
		return ""
	}
	return fmt.Sprintf("%.2f", ratio)
}

func (s resultSet) backlogText(c benchCase, system string) string {
	rate, undelayed := s.of(c, system).median(recordsPerSecond), c
	undelayed.roundTrip = 0
	text := measure.Formatted(rate / 1000)
	if share := rate / s.of(undelayed, system).median(recordsPerSecond); c.roundTrip > 0 && !math.IsNaN(share) {
		text += fmt.Sprintf(" (%.0f%%)", 100*share)
	}
	return text
}

// memoryText also names the highest peak above MemoryLimit, which the median could hide.
func (s resultSet) memoryText(c benchCase, system string) string {
	reps, over := s.of(c, system), int64(0)
	for _, r := range reps {
		if r.OverLimit {
			over = max(over, r.PeakMiB)
		}
	}
	if over > 0 {
		return fmt.Sprintf("%.0f (above the limit: %d)", reps.median(peakMiB), over)
	}
	return fmt.Sprintf("%.0f", reps.median(peakMiB))
}

// writeTable leaves out empty columns, and writes nothing if all are empty.
func writeTable(w io.Writer, caption string, rows []benchCase, columns []column) {
	columns = slices.DeleteFunc(columns, func(col column) bool {
		return !slices.ContainsFunc(rows, func(c benchCase) bool { return col.text(c) != "" })
	})
	if len(columns) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n\n| Job | Interval | Load |", caption)
	for _, col := range columns {
		fmt.Fprintf(w, " %s |", col.title)
	}
	fmt.Fprintf(w, "\n|---|--:|---|%s\n", strings.Repeat("--:|", len(columns)))
	for _, c := range rows {
		fmt.Fprintf(w, "| %s | %d ms | %s |", c.job.name, c.interval.Milliseconds(), loadTitle(c))
		for _, col := range columns {
			fmt.Fprintf(w, " %s |", col.text(c))
		}
		fmt.Fprintln(w)
	}
}

func loadTitle(c benchCase) string {
	title := "backlog"
	if c.rate != backlog {
		title = measure.RateTitle(strconv.Itoa(c.rate))
	}
	if c.roundTrip != direct {
		title += fmt.Sprintf(", %d ms round trip", c.roundTrip.Milliseconds())
	}
	return title
}
