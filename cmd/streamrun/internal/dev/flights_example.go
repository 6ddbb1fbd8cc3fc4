package dev

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/stream"
)

// flightsJob displays the results of the flights example: one line per day, then the busiest hours and aircraft.
type flightsJob struct {
	job        flights.Job
	data       string
	list       []flights.Flight
	partitions int
	days       *dailyTotals

	hours, sessions flights.Counter
	busiest         topFive[flights.Hour]
	longest         topFive[flights.Session]
}

func newFlightsJob(ctx context.Context, o *options, out io.Writer) (*flightsJob, error) {
	j := &flightsJob{job: flights.Default, data: cmp.Or(o.data, "month")}
	var err error
	if j.list, err = openFlights(ctx, j.data, o.columns); err != nil {
		return nil, fmt.Errorf("--data: %w", err)
	}
	var origins []string
	for _, f := range j.list {
		if !slices.Contains(origins, f.Origin) {
			origins = append(origins, f.Origin)
		}
	}
	slices.Sort(origins)
	j.days = newDailyTotals(out, origins)
	j.busiest.compare = func(a, b flights.Hour) int {
		return cmp.Or(cmp.Compare(a.Flights, b.Flights), b.Start.Compare(a.Start), cmp.Compare(b.Origin, a.Origin))
	}
	j.longest.compare = func(a, b flights.Session) int {
		return cmp.Or(cmp.Compare(a.Flights, b.Flights), b.First.Compare(a.First), cmp.Compare(b.Aircraft, a.Aircraft))
	}
	return j, nil
}

// openFlights reads a built-in data set or a CSV file. columns names the columns of a file without a header.
func openFlights(ctx context.Context, data, columns string) ([]flights.Flight, error) {
	if _, err := os.Stat(data); err != nil || data == "month" || data == "full" {
		return flights.Open(data)
	}
	table, err := fileimport.Table(ctx, data, []string{"time_hour", "minute", "dep_delay", "origin", "dest", "tailnum", "carrier", "flight"},
		columns)
	if err != nil {
		return nil, err
	}
	list, err := flights.Read(bytes.NewReader(table))
	if err != nil {
		return nil, fmt.Errorf("cannot read flights in %s: %w", data, err)
	}
	return list, nil
}

func (j *flightsJob) name() string { return j.job.Name }

func (j *flightsJob) describe() string {
	return "flights: departures from New York per airport and hour, and sessions of aircraft"
}

func (j *flightsJob) hasWindows() bool           { return true }
func (j *flightsJob) topology() *stream.Topology { return j.job.Topology() }
func (j *flightsJob) topics() []string           { return j.job.Topics() }

func (j *flightsJob) records(partitions int32) ([]*kgo.Record, string, error) {
	j.partitions = int(partitions)
	records, err := j.job.Records(j.list, partitions, flights.Flight.ByNumber)
	return records, j.data, err
}

func (j *flightsJob) show(r *kgo.Record) error {
	switch r.Topic {
	case j.job.Hours().Name:
		h, err := j.job.Hours().Value.Decode(r.Value)
		if err != nil {
			return err
		}
		j.hours.Hour(h)
		j.busiest.add(h)
		j.days.add(h)
	case j.job.Sessions().Name:
		s, err := j.job.Sessions().Value.Decode(r.Value)
		if err != nil {
			return err
		}
		j.sessions.Session(s)
		j.longest.add(s)
	case j.job.LateForHour().Name:
		j.hours.Late()
	case j.job.LateForSession().Name:
		j.sessions.Late()
	}
	return nil
}

func (j *flightsJob) summarize(w io.Writer, ended bool) error {
	j.days.flush()
	fmt.Fprintln(w, "\nBusiest hours (UTC)")
	for _, h := range j.busiest.list {
		fmt.Fprintf(w, "  %s  %s  %4d flights\n", h.Origin, h.Start.Format("2006-01-02 15:04"), h.Flights)
	}
	fmt.Fprintf(w, "\nAircraft sessions with the most departures (session gap: %v hours)\n", j.job.Gap.Hours())
	for _, s := range j.longest.list {
		const form = "2006-01-02 15:04"
		fmt.Fprintf(w, "  %-6s  %s to %s  %4d flights\n", s.Aircraft, s.First.Format(form), s.Last.Format(form), s.Flights)
	}
	fmt.Fprintf(w, "\n%10s %9s %9s %9s %9s  %s\n", "", "records", "finals", "late", "counted", "sha256 of the finals")
	hours, sessions := j.hours.Tally(), j.sessions.Tally()
	if !ended {
		printTally(w, "hours", hours, "so far")
		printTally(w, "sessions", sessions, "so far")
		return nil
	}
	want, known := j.job.HoursAnswer(j.data, j.partitions)
	err := compare(w, "hours", hours, want, known)
	want, known = j.job.SessionsAnswer(j.data, j.partitions)
	if serr := compare(w, "sessions", sessions, want, known); err == nil {
		err = serr
	}
	switch n := int64(len(j.list)); {
	case err != nil:
		return err
	case hours.Records != n || sessions.Records != n:
		return fmt.Errorf("record count mismatch: the input has %d flights, the hourly results cover %d, and the session results "+
			"cover %d; if this recurs without --state-dir and --brokers, report it as a bug in Weir",
			n, hours.Records, sessions.Records)
	}
	if !known && j.partitions > 1 {
		fmt.Fprintln(w, "\nSessions were not verified: an aircraft's flights span several partitions, so which records are late depends")
		fmt.Fprintln(w, "on how the partitions interleave. Use --partitions 1 to compare sessions with the reference results.")
	}
	return nil
}

// compare prints got and, if the expected result is known, checks it against want.
func compare(w io.Writer, name string, got, want flights.Tally, known bool) error {
	switch {
	case !known:
		printTally(w, name, got, "no reference")
	case got == want:
		printTally(w, name, got, "as expected")
	default:
		printTally(w, name, got, "WRONG")
		printTally(w, "expected", want, "")
		return fmt.Errorf("the %s results differ from examples/flights/testdata/answers.json", name)
	}
	return nil
}

func printTally(w io.Writer, name string, t flights.Tally, verdict string) {
	fmt.Fprintf(w, "%10s %9d %9d %9d %9d  %s  %s\n", name, t.Records, t.Finals, t.Late, t.Counted, t.SHA256[:16], verdict)
}

// topFive keeps the five largest values, in descending order.
type topFive[T any] struct {
	list    []T
	compare func(a, b T) int
}

func (t *topFive[T]) add(v T) {
	const most = 5
	if len(t.list) == most && t.compare(v, t.list[most-1]) <= 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(t.list, v, func(a, b T) int { return t.compare(b, a) })
	t.list = slices.Insert(t.list, i, v)
	t.list = t.list[:min(len(t.list), most)]
}

// dailyTotals sums hourly counts by day, and prints a day once every airport has reported a later one.
type dailyTotals struct {
	out       io.Writer
	origins   []string
	latestDay map[string]time.Time           // by origin
	counts    map[time.Time]map[string]int64 // by day and origin
}

func newDailyTotals(out io.Writer, origins []string) *dailyTotals {
	return &dailyTotals{out: out, origins: origins, latestDay: map[string]time.Time{}, counts: map[time.Time]map[string]int64{}}
}

func (d *dailyTotals) add(h flights.Hour) {
	day := h.Start.Truncate(24 * time.Hour)
	if d.counts[day] == nil {
		d.counts[day] = map[string]int64{}
	}
	d.counts[day][h.Origin] += h.Flights
	if !day.After(d.latestDay[h.Origin]) {
		return
	}
	d.latestDay[h.Origin] = day
	past := day
	for _, origin := range d.origins {
		if t := d.latestDay[origin]; t.Before(past) {
			past = t
		}
	}
	d.print(past)
}

// flush prints all remaining days.
func (d *dailyTotals) flush() { d.print(time.Unix(1<<40, 0)) }

// print prints the days before past.
func (d *dailyTotals) print(past time.Time) {
	var list []time.Time
	for day := range d.counts {
		if day.Before(past) {
			list = append(list, day)
		}
	}
	slices.SortFunc(list, time.Time.Compare)
	for _, day := range list {
		line, total := day.Format("2006-01-02"), int64(0)
		for _, origin := range d.origins {
			line += fmt.Sprintf("  %s %4d", origin, d.counts[day][origin])
			total += d.counts[day][origin]
		}
		fmt.Fprintf(d.out, "%s  all %4d flights\n", line, total)
		delete(d.counts, day)
	}
}
