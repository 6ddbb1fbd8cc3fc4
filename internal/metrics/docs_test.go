package metrics

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/metrics.md")

func TestDocumentIsCurrent(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, Document(&b))
	const file = "../../docs/reference/metrics.md"
	if *rewrite {
		require.NoError(t, os.WriteFile(file, b.Bytes(), 0o644))
	}
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(text), b.String(), "run the test with -rewrite")
}

func TestRegisteredMetricsMatchReference(t *testing.T) {
	reg := prometheus.NewRegistry()
	a, err := New(reg, "app", "i")
	require.NoError(t, err)
	for _, m := range All {
		switch m.Name {
		case "restores", "restore_remaining_records", "state_copies_ready", "state_copies_not_ready", "state_disk_bytes",
			"state_disk_free_bytes", "refused_topics", "worker_stalled_seconds":
			a.Func(m.Name, func() float64 { return 1 }) // normally registered by the engine
		}
	}
	descs := make(chan *prometheus.Desc, 100)
	for _, c := range a.registered {
		c.Describe(descs)
	}
	newRunFailures("app").Describe(descs)
	close(descs)
	registered := map[string]string{}
	for d := range descs {
		m := regexp.MustCompile(`fqName: "weir_(\w+)".*variableLabels: \{([^}]*)\}`).FindStringSubmatch(d.String())
		require.NotNil(t, m, d.String())
		registered[m[1]] = m[2]
	}
	for _, m := range All {
		labels, ok := registered[m.Name]
		require.True(t, ok, "%s is not registered", m.Name)
		require.Equal(t, strings.Join(m.Labels, ","), labels, m.Name)
		delete(registered, m.Name)
		isTotal := strings.HasSuffix(m.Name, "_total")
		require.Equal(t, m.Type == "counter", isTotal, "%s: a name must end in _total if and only if it is a counter", m.Name)
	}
	require.Empty(t, registered, "not documented")
	a.Close()
	_, err = New(reg, "app", "i")
	require.NoError(t, err, "Close must unregister all metrics")
}

var metricName = regexp.MustCompile(`\bweir_(\w+?)(_bucket|_sum|_count)?\b[{[ )]`)

// requireKnown checks that an expression uses only existing metrics and labels, and that its brackets are balanced.
func requireKnown(t *testing.T, expr string) {
	t.Helper()
	found := metricName.FindAllStringSubmatch(expr+" ", -1)
	require.NotEmpty(t, found, expr)
	labels := []string{"app", "instance_id", "le"}
	for _, m := range found {
		require.NotPanics(t, func() { labels = append(labels, find(m[1]).Labels...) }, "%s: no metric weir_%s", expr, m[1])
	}
	for _, by := range regexp.MustCompile(`(?:by|on) \(([^)]*)\)`).FindAllStringSubmatch(expr, -1) {
		for label := range strings.SplitSeq(by[1], ",") {
			require.Contains(t, labels, strings.TrimSpace(label), expr)
		}
	}
	for _, pair := range []string{"()", "{}", "[]"} {
		require.Equal(t, strings.Count(expr, pair[:1]), strings.Count(expr, pair[1:]), expr)
	}
}

func TestAlerts(t *testing.T) {
	text, err := os.ReadFile("../../docs/alerts.yaml")
	require.NoError(t, err)
	var file struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, Expr, For    string
				Labels, Annotations map[string]string
			}
		}
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	require.NoError(t, decoder.Decode(&file))
	seen := map[string]bool{}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			require.False(t, seen[r.Alert], r.Alert)
			seen[r.Alert] = true
			requireKnown(t, r.Expr)
			require.Contains(t, []string{"page", "warn"}, r.Labels["severity"])
			require.NotEmpty(t, r.Annotations["summary"])
			require.NotEmpty(t, r.Annotations["description"], "%s: the alert needs a description with a remedy", r.Alert)
		}
	}
	require.Greater(t, len(seen), 5)
}

func TestDashboard(t *testing.T) {
	text, err := os.ReadFile("../../docs/dashboard.json")
	require.NoError(t, err)
	var file struct {
		Panels []struct {
			ID      int
			Title   string
			Targets []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal(text, &file))
	shown := string(text)
	for i, p := range file.Panels {
		require.Equal(t, i+1, p.ID)
		require.NotEmpty(t, p.Targets, p.Title)
		for _, target := range p.Targets {
			requireKnown(t, target.Expr)
		}
	}
	for _, name := range []string{"lag_records", "records_dropped_total", "dead_letter_oldest_seconds", "input_watermark_delay_seconds"} {
		require.Contains(t, shown, "weir_"+name)
	}
}
