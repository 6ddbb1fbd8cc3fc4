package live

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/apptest"
)

// TestPanel renders the live view and the plain output from sample metrics. Times are relative to the job's start.
func TestPanel(t *testing.T) {
	began := time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)
	var s viewState
	var lines apptest.Log
	datadriven.RunTest(t, "testdata/panel.txt", func(t *testing.T, d *datadriven.TestData) string {
		var at time.Duration
		if d.HasArg("at") {
			var text string
			d.ScanArgs(t, "at", &text)
			var err error
			at, err = time.ParseDuration(text)
			require.NoError(t, err)
			s.at = began.Add(at)
		}
		switch d.Cmd {
		case "job":
			about, _, _ := strings.Cut(d.Input, "\n")
			s = viewState{began: began, at: began, Subject: Subject{About: about, Brokers: "127.0.0.1:9092", HasWindows: d.HasArg("windows")}}
		case "places":
			s.IsEmbedded, s.State, s.Metrics = true, "demo/state", "http://127.0.0.1:8080/metrics"
		case "metrics":
			text := regexp.MustCompile(`(?m)^\w`).ReplaceAllString(d.Input, "weir_$0") + "\n"
			v, err := parseSample(strings.NewReader(text), s.at)
			require.NoError(t, err)
			s.health = s.update(v)
		case "verdict":
			require.NoError(t, json.Unmarshal([]byte(d.Input), &s.verdict))
		case "results":
			s.results = strings.Split(d.Input, "\n")
		case "log":
			s.logs = strings.Split(d.Input, "\n")
		case "stop":
			s.isStopping = true
		case "show":
			var width, height int
			d.ScanArgs(t, "width", &width)
			d.ScanArgs(t, "height", &height)
			return framed(t, s.panel(width, height), width, height)
		case "plain":
			p := &plainDisplay{Subject: s.Subject, w: &lines}
			p.show(s.health, s.at)
			return lines.Take()
		default:
			d.Fatalf(t, "unknown command %s", d.Cmd)
		}
		return ""
	})
}

// framed draws a border around the view to make its size visible.
func framed(t *testing.T, rows []row, width, height int) string {
	require.Len(t, rows, height)
	var b strings.Builder
	border := "+" + strings.Repeat("-", width) + "+\n"
	b.WriteString(border)
	for _, r := range rows {
		text := []rune(r.text)
		require.LessOrEqual(t, len(text), width)
		b.WriteString("|" + r.text + strings.Repeat(" ", width-len(text)) + "|\n")
	}
	return b.String() + border
}
