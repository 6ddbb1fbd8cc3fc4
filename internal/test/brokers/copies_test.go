package brokers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A task comes to a new instance when its state is there, and goes on at once where its standby is when its instance has gone:
// nothing is restored by a task that waits.
func TestTasksFollowTheirState(t *testing.T) {
	t.Parallel()
	b := kafkatest.Shared(t)
	kafkatest.CreateTopic(t, b.Addrs(), "copied-in", 2, nil)
	kafkatest.CreateTopic(t, b.Addrs(), "copied-out", 1, nil)
	top := stream.New("copied")
	top.Stream(text("copied-in")).GroupByKey().Count("counts").Updates().
		Map(func(n int64) string { return fmt.Sprint(n) }).To(text("copied-out"))
	var keys []string
	for i := range 200 {
		keys = append(keys, fmt.Sprintf("k%d=", i))
	}
	instance := func(name string) *app {
		a := newApp(t, b.Addrs(), t.TempDir())
		a.Instance, a.Standbys = name, 1
		return a
	}
	last := func(round int) {
		write(t, b.Addrs(), "copied-in", keys...)
		kafkatest.Eventually(t, time.Minute, func() error {
			if got := read(t, b.Addrs(), "copied-out"); len(got) != round*len(keys) {
				return fmt.Errorf("%d results", len(got))
			}
			return nil
		})
		counts := map[string]string{}
		for _, r := range read(t, b.Addrs(), "copied-out") {
			key, n, _ := strings.Cut(r, "=")
			counts[key] = n
		}
		for key, n := range counts {
			require.Equal(t, fmt.Sprint(round), n, key)
		}
	}
	has := func(a *app, n int, text string) {
		kafkatest.Eventually(t, time.Minute, func() error {
			if got := len(a.log.with(text)); got < n {
				return fmt.Errorf("%s said %d times, not %d: %s", a.Instance, got, n, text)
			}
			return nil
		})
	}
	one, two := instance("one"), instance("two")
	first, stopOne := one.start(t, top)
	last(1)
	_, stopTwo := two.start(t, top)
	has(two, 1, `msg="task runs"`)
	require.NotEmpty(t, two.log.with("a copy of a task's state is ready"))
	last(2)
	has(two, 2, "a copy of a task's state is ready") // the other task's, as a standby
	first.Leave()
	require.NoError(t, stopOne())
	has(two, 2, `msg="task runs"`)
	last(3)
	require.NoError(t, stopTwo())
	restored := 0.0 // by tasks, while they wait: 300 if nothing was copied before, and the last changes of the second at most
	families, err := two.reg.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "weir_restored_records" {
				restored += m.GetGauge().GetValue()
			}
		}
	}
	require.Less(t, restored, 150.0, "state was there before its tasks")
}
