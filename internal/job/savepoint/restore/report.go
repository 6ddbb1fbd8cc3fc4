package restore

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// A report collects what the operator must know before a restore.
type report struct {
	notes    []string
	problems []string
	callers  []string // see RefusedError
}

// A RefusedError lists the obstacles to a restore.
type RefusedError struct {
	Callers  []string // the calls and sagas that Options.ReplayInto must name
	problems []string
}

func (e *RefusedError) Error() string {
	return "the savepoint cannot be restored:" + bullets(e.problems)
}

func (r *report) note(format string, args ...any) {
	r.notes = appendOnce(r.notes, fmt.Sprintf(format, args...))
}

func (r *report) refuse(format string, args ...any) {
	r.problems = appendOnce(r.problems, fmt.Sprintf(format, args...))
}

// require notes a consequence if the operator has accepted it with flag, and otherwise refuses the restore.
func (r *report) require(accepted bool, flag, format string, args ...any) {
	if text := fmt.Sprintf(format, args...); accepted {
		r.note("Accepted with %s: %s.", flag, text)
	} else {
		r.refuse("%s; to accept that, add %s", text, flag)
	}
}

func appendOnce(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// maxListed limits the notes, problems and partitions that are printed.
const maxListed = 30

func bullets(list []string) string {
	if len(list) > maxListed {
		list = append(list[:maxListed:maxListed], fmt.Sprintf("and %d more", len(list)-maxListed))
	}
	var b strings.Builder
	for _, text := range list {
		b.WriteString("\n  - " + strings.ReplaceAll(text, "\n", "\n    "))
	}
	return b.String()
}

func (r *report) err() error {
	if len(r.problems) == 0 {
		return nil
	}
	return &RefusedError{r.callers, r.problems}
}

func (r *restore) printPlan() {
	out, m := r.job.Out, r.manifest
	records, bytes := m.Size()
	fmt.Fprintf(out, "Savepoint:        %s of application %s, taken %s, %d records, %.1f MB\n",
		m.ID, m.App, m.Created.UTC().Format(time.RFC3339), records, float64(bytes)/1e6)
	where := "the same cluster"
	if !r.sameCluster() {
		where = "another cluster (" + r.target.cluster + ")"
	}
	_, _, backup := r.backupPlan()
	fmt.Fprintf(out, "Target:           application %s on %s\nSafety savepoint: %s\n", r.plan.App, where, backup)
	var lines []string
	changes := slices.Clone(r.comparison.Changes)
	for i, c := range changes {
		if r.isDropped(c) {
			changes[i].Action = releasecheck.Dropped
		}
	}
	for _, c := range r.comparison.ByStatement(changes) {
		lines = append(lines, r.describeChange(c))
	}
	printSection(out, "State", lines)
	lines = nil
	for _, in := range r.inputs {
		if !in.internal() {
			lines = append(lines, r.describeSource(in))
		}
	}
	printSection(out, "Sources", lines)
	printSection(out, "Topics to delete", slices.Sorted(maps.Keys(r.withoutInPlace(r.target.internal))))
	printSection(out, "Consequences", r.report.notes)
}

func printSection(out io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(out, "\n%s:\n", title)
	}
	for _, line := range lines {
		fmt.Fprintf(out, "  - %s\n", line)
	}
}

func (r *restore) describeSource(in *input) string {
	if len(in.offsets) == 0 {
		return in.topic + ": new; the job chooses its start offsets"
	}
	if in.unknown {
		return in.topic + ": no usable offsets; give them with --sources"
	}
	var offsets []string
	var unread int64
	for p, o := range in.offsets {
		if unread += max(0, in.ends[p]-o.Offset); p < maxListed {
			offsets = append(offsets, fmt.Sprint(o.Offset))
		} else if p == maxListed {
			offsets = append(offsets, "...")
		}
	}
	return fmt.Sprintf("%s: resumes at offsets %s, %d before its end", in.topic, strings.Join(offsets, " "), unread)
}

const progressInterval = 2 * time.Second

// progress prints how many of the savepoint's records a pass has handled. done is safe for concurrent use.
type progress struct {
	done atomic.Int64
	stop func() // returns when nothing more will be printed
}

func startProgress(out io.Writer, verb string, total int64) *progress {
	quit, ended := make(chan struct{}), make(chan struct{})
	p := &progress{stop: func() {
		close(quit)
		<-ended
	}}
	go func() {
		defer close(ended)
		tick := time.NewTicker(progressInterval)
		defer tick.Stop()
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
				done := p.done.Load()
				fmt.Fprintf(out, "  %s %d of %d records (%d%%)\n", verb, done, total, 100*done/max(total, 1))
			}
		}
	}()
	return p
}
