package promcheck

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// scrapes holds what instances export in each state. The tests of that package compare the files with real instances.
const scrapes = "../../test/suite/queries/testdata/"

// during returns a timeline: for each minute, the states of the instances that are scraped.
func during(minutes int, states ...string) [][]string {
	return slices.Repeat([][]string{states}, minutes)
}

func TestAlertsOnScrapedStates(t *testing.T) {
	const down, downWithLag = "WeirJobDown", "WeirJobDown WeirNothingCommitted"
	afterWork := func(rest ...[][]string) [][]string { return append(during(10, "running"), slices.Concat(rest...)...) }
	for name, c := range map[string]struct {
		timeline [][]string
		want     string
	}{
		"no input":                   {during(30, "running"), ""},
		"spare instance":             {during(30, "running", "spare"), ""},
		"deployment":                 {afterWork(during(3, "stopped"), during(20, "superseded", "successor")), ""},
		"successful retry":           {afterWork(during(2, "failed"), during(20, "retried")), ""},
		"stopped by a deployment":    {afterWork(during(20, "stopped")), downWithLag},
		"stopped, without input":     {afterWork(during(20, "stopped-without-lag")), down},
		"restarted while replaced":   {during(20, "restarted"), downWithLag},
		"stuck in startup":           {during(20, "starting"), down},
		"failed before first scrape": {during(20, "failed"), down},
		"retries that never succeed": {slices.Repeat(append(during(2, "failed"), during(2, "failed", "starting")...), 5), down},
		"no instance":                {afterWork(during(20)), down},
	} {
		t.Run(name, func(t *testing.T) {
			if got := strings.Join(fired(t, c.timeline), " "); got != c.want {
				t.Errorf("the alerts %q fired, want %q", got, c.want)
			}
		})
	}
}

// fired returns the alerts whose condition has held for their whole "for" duration at some time.
func fired(t *testing.T, timeline [][]string) (names []string) {
	series := load(t, seriesOf(t, timeline))
	for _, r := range rules(t) {
		since := 0
		for minute := range timeline {
			if eval(t, series, r.Expr, minute) == "" {
				since = minute + 1
			} else if time.Duration(minute-since)*time.Minute >= time.Duration(r.For) {
				names = append(names, r.Alert)
				break
			}
		}
	}
	return names
}

// seriesOf converts a timeline to the notation of load. Like Prometheus, it marks a series as stale when a scrape lacks it.
func seriesOf(t *testing.T, timeline [][]string) string {
	values := map[string][]string{}
	for minute, states := range timeline {
		for _, state := range states {
			text, err := os.ReadFile(scrapes + state + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(text)) {
				series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
				if values[series] == nil {
					values[series] = slices.Repeat([]string{"stale"}, len(timeline))
				}
				values[series][minute] = value
			}
		}
	}
	var b strings.Builder
	for series, list := range values {
		b.WriteString(series + " " + strings.Join(list, " ") + "\n")
	}
	return b.String()
}
