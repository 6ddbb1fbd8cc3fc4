package monitor_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// wideWorld is a stopped job with 2,048 tasks, of which 0_777 has lag.
func wideWorld(t *testing.T) *world {
	w := &world{t: t, addrs: kafkatest.Fake(t).ListenAddrs(), app: "shop", release: "hourly"}
	for _, suffix := range []string{"-payments", "-refunds", "-by-merchant-repartition"} {
		kafkatest.CreateTopic(t, w.addrs, w.app+suffix, 1024, nil)
	}
	w.send(w.payment(777, "bob", 1, 0))
	return w
}

func TestTopListsWorstOfManyTasks(t *testing.T) {
	t.Parallel()
	w := wideWorld(t)
	out, err := w.run(monitor.TopCommand(), "--interval", "1ms")
	require.NoError(t, err)
	require.Regexp(t, `WATERMARK\n0_777 `, out)
	require.Contains(t, out, "20 of 2048 tasks")
	require.Less(t, strings.Count(out, "\n"), 100)
	out, err = w.run(monitor.TopCommand(), "--interval", "1ms", "--all")
	require.NoError(t, err)
	require.Equal(t, 2048, strings.Count(out, "unassigned"))
}

func TestConsoleListsWorstOfManyTasks(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	dom, log := render(t, chromium, wideWorld(t).serveConsole().String())
	require.NotContains(t, log, "CONSOLE")
	rows := strings.Split(section(dom, "tasks"), "<tr>")[2:]
	require.Len(t, rows, 20)
	require.Contains(t, rows[0], `<data value="1" data-field="top.tasks.777.lag">`)
	require.Contains(t, dom, ">Show all</button>")
}
