package eventtime_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// TestTranscripts runs the data-driven tests in testdata. Each directive creates a state machine, each input line is an
// event, and each output line is the resulting state.
func TestTranscripts(t *testing.T) {
	machines := map[string]func(*testing.T, *datadriven.TestData) func(event) string{
		"partition": newPartitionScript,
		"task":      newTaskScript,
		"idleness":  newIdlenessScript,
	}
	datadriven.Walk(t, "testdata/transcripts", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			newMachine := machines[d.Cmd]
			require.NotNil(t, newMachine, "%s: %s", d.Pos, d.Cmd)
			step := newMachine(t, d)
			var out strings.Builder
			for _, line := range strings.Split(d.Input, "\n") {
				fmt.Fprintf(&out, "%-34s | %s\n", line, step(event{t, strings.Fields(line)}))
			}
			return out.String()
		})
	})
}

// event is one input line, split into words.
type event struct {
	t     *testing.T
	words []string
}

// has reports whether the line has the word.
func (e event) has(word string) bool {
	for _, w := range e.words {
		if w == word {
			return true
		}
	}
	return false
}

// after returns the time that follows the word.
func (e event) after(word string) int64 {
	for i, w := range e.words[:len(e.words)-1] {
		if w == word {
			return parseMark(e.t, e.words[i+1])
		}
	}
	e.t.Fatalf("no %q in %q", word, e.words)
	return 0
}

func parseMark(t *testing.T, text string) int64 {
	switch text {
	case "none":
		return eventtime.None
	case "infinite":
		return eventtime.Infinite
	}
	v, err := strconv.ParseInt(text, 10, 64)
	require.NoError(t, err)
	return v
}

func showMark(w int64) string {
	switch w {
	case eventtime.None:
		return "none"
	case eventtime.Infinite:
		return "infinite"
	}
	return strconv.FormatInt(w, 10)
}

// arg returns a numeric argument of the directive, or def if it is absent.
func arg(t *testing.T, d *datadriven.TestData, key string, def int64) int64 {
	text := strconv.FormatInt(def, 10)
	d.MaybeScanArgs(t, key, &text)
	return parseMark(t, text)
}

// newPartitionScript: "record T" and "restore W".
func newPartitionScript(t *testing.T, d *datadriven.TestData) func(event) string {
	s := eventtime.Bounded(time.Duration(arg(t, d, "bound", 0)) * ms)
	p := eventtime.NewPartition(s, arg(t, d, "committed", eventtime.None))
	return func(e event) string {
		if e.has("restore") {
			p.Restore(e.after("restore"))
			return "watermark " + showMark(p.Watermark())
		}
		ts := e.after("record")
		carries := showMark(p.Watermark())
		p.Observe(ts)
		return fmt.Sprintf("carries %s, watermark %s", carries, showMark(p.Watermark()))
	}
}

// newTaskScript: "input I at W", "input I idle", "input I active" and "advance W".
func newTaskScript(t *testing.T, d *datadriven.TestData) func(event) string {
	m := eventtime.NewMerge(int(arg(t, d, "inputs", 1)), arg(t, d, "committed", eventtime.None))
	return func(e event) string {
		if e.has("advance") {
			m.Advance(e.after("advance"))
		} else {
			switch i := int(e.after("input")); {
			case e.has("idle"):
				m.SetIdle(i, true)
			case e.has("active"):
				m.SetIdle(i, false)
			default:
				m.Set(i, e.after("at"))
			}
		}
		if m.Idle() {
			return fmt.Sprintf("watermark %s, all idle", showMark(m.Watermark()))
		}
		return "watermark " + showMark(m.Watermark())
	}
}

// newIdlenessScript: "now T position P", followed by "records", "paused" or nothing, and "answer E sent T position P".
func newIdlenessScript(t *testing.T, d *datadriven.TestData) func(event) string {
	s := eventtime.Bounded(0).Idle(time.Duration(arg(t, d, "timeout", 0)) * ms)
	idleness := eventtime.NewIdleness(s, arg(t, d, "now", 0))
	return func(e event) string {
		verdict := map[bool]string{false: "active", true: "idle"}
		if e.has("answer") {
			idle := idleness.Answer(e.after("sent"), e.after("answer"), e.after("position"))
			require.Equal(t, idleness.Idle(), idle)
			return verdict[idle]
		}
		probe := idleness.Observe(e.after("now"), e.after("position"), e.has("records"), e.has("paused"))
		return verdict[idleness.Idle()] + map[bool]string{true: ", ask"}[probe]
	}
}
