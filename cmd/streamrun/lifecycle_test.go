package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/examples/clickstream"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// clickTopics creates the topics of the clickstream job.
func clickTopics(t *testing.T, addrs []string, partitions int32) {
	t.Helper()
	for _, name := range []string{"clicks", "page-views", "visits", "clicks-late", clickstream.Dead} {
		kafkatest.CreateTopic(t, addrs, name, partitions, map[string]string{"retention.ms": "-1"})
	}
}

// shopModule creates a standalone Go module with the clickstream job, replacing old with new in its source. It returns
// the module's directory.
func shopModule(t *testing.T, old, new string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		return string(text)
	}
	dir := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	mod := strings.Replace(read("go.mod"), "module github.com/weirstream/weir", "module shop", 1)
	// The version is part of the key in Go's build cache. streamrun init writes this one, so the tutorial's test shares the compiled engine.
	mod += "\nrequire github.com/weirstream/weir v0.0.0-00010101000000-000000000000\n"
	write("go.mod", mod+"\nreplace github.com/weirstream/weir => "+root+"\n")
	write("go.sum", read("go.sum"))
	source := read("examples/clickstream/clickstream.go")
	require.Contains(t, source, old)
	write("clickstream.go", strings.Replace(source, old, new, 1))
	return dir
}

// packShop builds the job in dir into the package out.
func packShop(t *testing.T, dir, out string) {
	t.Helper()
	streamrun, err := streamruntest.Build()
	require.NoError(t, err)
	cmd := exec.Command(streamrun, "build", ".", "-o", out)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOFLAGS=-mod=mod -trimpath", "GOGC=400")
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, string(output))
}

// This test builds a job, runs two instances, kills one, stops both, and upgrades to a version with an additional
// operator that reuses the state. The results and the dead letter count must equal those of a batch computation.
func TestPackagedJobSurvivesCrashAndUpgrade(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Start(t).Addrs()
	clickTopics(t, addrs, 3)
	work := t.TempDir()
	first, second := filepath.Join(work, "first.job"), filepath.Join(work, "second.job")
	packShop(t, shopModule(t, "TryMap(Click.Checked)", "TryMap(Click.Checked)"), first)
	packShop(t, shopModule(t, "TryMap(Click.Checked)", "TryMap(Click.Checked).Filter(func(c Click) bool { return c.ID != \"\" })"), second)

	events := clickstream.Generate(11, 6_000, 3)
	half := len(events) / 2
	send := func(events []clickstream.Event) {
		var records []*kgo.Record
		for _, e := range events {
			records = append(records, &kgo.Record{
				Topic: "clicks", Partition: e.Partition, Key: []byte(e.Key), Value: e.Value, Timestamp: time.Now(),
			})
		}
		kafkatest.Produce(t, addrs, records...)
	}
	run := func(job string, more ...string) *streamruntest.Process {
		return streamruntest.Start(t, append([]string{"run", job, "--brokers", strings.Join(addrs, ","),
			"--state-dir", filepath.Join(work, "state"),
			"--instances", "2", "--workers", "1", "--backoff", "50ms", "--commit-interval", "50ms"}, more...)...)
	}
	p := run(first)
	send(events[:half/2])
	pid := p.AwaitOutput(t, &p.Err, `instance=2 pid=(\d+)`)
	p.AwaitCommitted(t, addrs, "clickstream", "clicks", 1)
	require.NoError(t, exec.Command("kill", "-9", pid).Run())
	send(events[half/2 : half])
	p.AwaitOutput(t, &p.Err, `(?s)signal: killed.*started app=clickstream (instance=2)`)
	p.AwaitCommitted(t, addrs, "clickstream", "clicks", int64(half))
	require.NoError(t, p.Stop(t, syscall.SIGTERM))

	send(events[half:])
	p = run(second, "--once")
	require.NoError(t, p.Wait(t))
	// Check the log only up to the first exit. After that, the other instance takes over tasks for which its local
	// state may be outdated.
	beginning, _, _ := strings.Cut(p.Err.String(), `msg="stopped: committed`)
	require.NotContains(t, beginning, "rebuilding", "the second version must reuse the state of the first")

	want := clickstream.Answer(events)
	require.NotZero(t, want.Dead)
	require.Equal(t, want, clickResults(t, addrs))
}

// clickResults reads the job's output with read_committed isolation.
func clickResults(t *testing.T, addrs []string) (a clickstream.Answers) {
	t.Helper()
	each := func(topic string, f func(*kgo.Record)) {
		for _, partition := range kafkatest.ReadAll(t, addrs, topic, kgo.ReadCommitted()) {
			for _, r := range partition {
				f(r)
			}
		}
	}
	each("page-views", func(r *kgo.Record) {
		v, err := clickstream.Views.Value.Decode(r.Value)
		require.NoError(t, err)
		a.Views = append(a.Views, v)
	})
	each("visits", func(r *kgo.Record) {
		v, err := clickstream.Visits.Value.Decode(r.Value)
		require.NoError(t, err)
		a.Visits = append(a.Visits, v)
	})
	each("clicks-late", func(r *kgo.Record) {
		c, err := clickstream.Late.Value.Decode(r.Value)
		require.NoError(t, err)
		a.Late = append(a.Late, c.ID)
	})
	each(clickstream.Dead, func(*kgo.Record) { a.Dead++ })
	a.Sort()
	return a
}
