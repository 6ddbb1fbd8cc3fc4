package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/test/kit/shop"
)

// A timeline records when the steps of the benchmark and of its deployments begin. It is safe for concurrent use.
type timeline struct {
	mu    sync.Mutex
	steps []step
}

type step struct {
	began time.Time
	text  string
}

// label names the step in a table, without the paths and durations that differ in every run.
func (s step) label() string {
	if strings.HasPrefix(s.text, "resumed after") {
		return "prepare: finishing the savepoint"
	}
	text, _, _ := strings.Cut(s.text, " in "+os.TempDir())
	return text
}

func (t *timeline) add(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.steps = append(t.steps, step{time.Now(), text})
	fmt.Fprintln(os.Stderr, time.Now().Format("15:04:05.000"), text)
}

// between returns the time between the first steps that have two prefixes.
func (t *timeline) between(from, to string) (time.Duration, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.steps, func(s step) bool { return strings.HasPrefix(s.text, from) })
	j := slices.IndexFunc(t.steps, func(s step) bool { return strings.HasPrefix(s.text, to) })
	if i < 0 || j < i {
		return 0, fmt.Errorf("the deployment has not reported %q and then %q; update the benchmark", from, to)
	}
	return t.steps[j].began.Sub(t.steps[i].began), nil
}

// explain prints a table row for each step that has a noticeable share of a pause.
func (t *timeline) explain(out io.Writer, p shop.Pause) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, s := range t.steps {
		from, to := max(s.began.Sub(p.From), 0), p.Length
		if i+1 < len(t.steps) {
			to = min(to, t.steps[i+1].began.Sub(p.From))
		}
		if to-from >= 50*time.Millisecond {
			fmt.Fprintf(out, "| %s | %.1f |\n", s.label(), (to - from).Seconds())
		}
	}
}

// A lineWriter adds the progress that a process reports to the timeline, and passes on its log.
type lineWriter struct {
	name     string
	timeline *timeline
	partial  string
}

func (w *lineWriter) Write(b []byte) (int, error) {
	lines := strings.Split(w.partial+string(b), "\n")
	w.partial = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if strings.HasPrefix(line, "time=") {
			fmt.Fprintf(os.Stderr, "[%s] %s\n", w.name, line)
		} else {
			w.timeline.add(line)
		}
	}
	return len(b), nil
}
