package realistic

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

var systemTitles = map[string]string{
	weir: "Weir", weirBase: "Weir, base", kstreams: "Kafka Streams", kstreamsTuned: "Kafka Streams, tuned", floor: "Floor",
}

var ratioTitles = map[string]string{weirBase: "Ratio, base", kstreams: "Ratio", kstreamsTuned: "Ratio, tuned"}

// A column is a heading and the text of its cells.
type column struct {
	title string
	text  func(workload, load string) string
}

// writeTables writes the results as Markdown.
func writeTables(w io.Writer, s resultSet) {
	s.writeJobCost(w)
	s.writeTotalCost(w)
	s.writeLatency(w)
	s.writeTable(w, "Peak resident memory, in MiB.",
		s.perSystem(func(c cell) string {
			return measure.Formatted(s.median(c, func(r result) float64 { return r.PeakMiB }))
		}))
	s.writeTable(w, "Requests of the job per commit: all (Produce + Fetch + others).", s.perSystem(s.requestsText))
	s.writeTable(w, "CPU time of the brokers per commit, in ms, and commits per second.", s.perSystem(func(c cell) string {
		if !s.hasCommits(c) {
			return ""
		}
		cpu := s.median(c, func(r result) float64 { return r.BrokerSeconds * 1e3 / float64(r.Commits) })
		return fmt.Sprintf("%.1f at %.1f/s", cpu, s.median(c, func(r result) float64 { return float64(r.Commits) / r.Seconds }))
	}))
	s.writeSummary(w)
}

func (s resultSet) writeJobCost(w io.Writer) {
	s.writeTable(w, "CPU time of the process, in µs per record (idle: ms per second). Ratios are the other system's time over Weir's.",
		append(s.perSystem(func(c cell) string { return measure.Formatted(s.median(c, jobCPU)) }), s.ratioColumns(jobCPU)...))
}

func (s resultSet) writeTotalCost(w io.Writer) {
	s.writeTable(w, "CPU time of the process + that of the brokers, in µs per record (idle: ms per second), and bytes written per record.\n"+
		"Ratios are of the sums.", append(s.perSystem(s.totalCostText), s.ratioColumns(totalCPU)...))
}

func (s resultSet) writeLatency(w io.Writer) {
	s.writeTable(w, "End-to-end latency in ms: p50 / p99.", s.perSystem(func(c cell) string {
		p50, p99 := s.median(c, func(r result) float64 { return r.P50Ms }), s.median(c, func(r result) float64 { return r.P99Ms })
		if p50 > 0 {
			return fmt.Sprintf("%.0f / %.0f", p50, p99)
		}
		return ""
	}))
}

// ratioColumns returns a column for each measured system that Weir is compared with.
func (s resultSet) ratioColumns(figure func(result) float64) (columns []column) {
	for _, system := range s.systems() {
		if title, ok := ratioTitles[system]; ok {
			ratio := func(workload, load string) string {
				return measure.Formatted(s.ratioOf(cell{workload, load, system}, figure))
			}
			columns = append(columns, column{title, ratio})
		}
	}
	return columns
}

func (s resultSet) totalCostText(c cell) string {
	if len(s[c]) == 0 {
		return ""
	}
	text := measure.Formatted(s.median(c, jobCPU)) + " + " + measure.Formatted(s.median(c, brokerCPU))
	if written := s.median(c, bytesWritten); c.load != idleLoad && written > 0 {
		text += fmt.Sprintf(", %.0f B", written)
	}
	return text
}

// writeSummary writes the geometric mean of each system's ratios, which varies far less between runs than any one of them.
func (s resultSet) writeSummary(w io.Writer) {
	for _, system := range s.systems() {
		ratios := s.ratios(system, jobCPU)
		if ratioTitles[system] == "" || len(ratios) == 0 {
			continue
		}
		fmt.Fprintf(w, "\nRecords per CPU-second relative to %s: geometric mean %.2f over %d loads, from %.2f to %.2f.\n",
			systemTitles[system], measure.GeometricMean(ratios), len(ratios), ratios[0], ratios[len(ratios)-1])
	}
}

func (s resultSet) hasCommits(c cell) bool {
	return c.load != idleLoad && s.median(c, func(r result) float64 { return float64(r.Commits) }) > 0
}

func (s resultSet) requestsText(c cell) string {
	if !s.hasCommits(c) {
		return ""
	}
	perCommit := func(counted func(name string) bool) float64 {
		return s.median(c, func(r result) (sum float64) {
			for name, count := range r.Requests {
				if counted(name) {
					sum += float64(count)
				}
			}
			return sum / float64(r.Commits)
		})
	}
	produce, fetch := perCommit(func(n string) bool { return n == "Produce" }), perCommit(func(n string) bool { return n == "Fetch" })
	others := perCommit(func(n string) bool { return n != "Produce" && n != "Fetch" })
	return fmt.Sprintf("%.1f (%.1f + %.1f + %.1f)", produce+fetch+others, produce, fetch, others)
}

// perSystem returns a column for each measured system.
func (s resultSet) perSystem(text func(cell) string) (columns []column) {
	for _, system := range s.systems() {
		columns = append(columns, column{systemTitles[system], func(workload, load string) string {
			c := cell{workload, load, system}
			switch {
			case slices.ContainsFunc(s[c], func(r result) bool { return !r.OK }):
				return "failed"
			case s.behind(c):
				return text(c) + " (behind)"
			}
			return text(c)
		}})
	}
	return columns
}

func (s resultSet) writeTable(w io.Writer, caption string, columns []column) {
	var rows strings.Builder
	for _, wl := range workloads {
		title := wl.title
		for _, load := range s.loads(wl.name) {
			var cells []string
			for _, c := range columns {
				cells = append(cells, c.text(wl.name, load))
			}
			if strings.Join(cells, "") != "" {
				fmt.Fprintf(&rows, "| %s | %s | %s |\n", title, loadTitle(load), strings.Join(cells, " | "))
				title = ""
			}
		}
	}
	if rows.Len() == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n\n| Workload | Load |", caption)
	for _, c := range columns {
		fmt.Fprintf(w, " %s |", c.title)
	}
	fmt.Fprintf(w, "\n|---|---|%s\n%s", strings.Repeat("--:|", len(columns)), &rows)
}

// loadTitle writes a rate as 5,000/s.
func loadTitle(load string) string {
	if load == backlogLoad || load == idleLoad {
		return load
	}
	return measure.RateTitle(load)
}
