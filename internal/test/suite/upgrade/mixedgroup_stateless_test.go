//go:build unix

package upgrade

import (
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// The first upgraded instance creates the inventory while an old one runs.
func TestStatelessJobRollsAndThenRefusesLostOffsets(t *testing.T) {
	tier.Integration(t, "builds programs")
	t.Parallel()
	const app, partitions = "roll-payouts", 2
	addrs := kafkatest.Shared(t).Addrs()
	for _, topic := range []string{".in", ".out", ".failed"} {
		kafkatest.CreateTopic(t, addrs, app+topic, partitions, nil)
	}
	r := &rollout{t: t, running: map[string]*streamruntest.Process{}}
	dirs := map[string]string{"a": t.TempDir(), "b": t.TempDir()}
	command := func(instance string, v version, flags ...string) *exec.Cmd {
		flags = append(flags, "-brokers", addrs[0], "-instance", instance, "-state-dir", dirs[instance], "-workers", "1")
		return exec.Command(build(t, v, "payouts"), flags...)
	}
	var want []string
	startAndPay := func(instance string, v version) {
		p := streamruntest.Launch(t, command(instance, v))
		r.running[instance] = p
		p.AwaitOutput(t, &p.Err, `msg="task started"`)
		for partition := range int32(partitions) {
			want = append(want, strconv.Itoa(len(want)))
			kafkatest.Produce(t, addrs, &kgo.Record{Topic: app + ".in", Partition: partition, Value: []byte(want[len(want)-1])})
		}
		p.AwaitCommitted(t, addrs, app, app+".in", int64(len(want)))
	}
	startAndPay("a", released)
	startAndPay("b", released)
	for _, step := range forwardAndBack {
		r.stop(step.instance)
		startAndPay(step.instance, step.to)
	}
	r.remove("a")
	r.remove("b")

	admin := kadm.NewClient(kafkatest.NewClient(t, addrs))
	kafkatest.Eventually(t, time.Minute, func() error {
		_, err := admin.DeleteGroup(t.Context(), app)
		return err
	})
	log, err := command("a", current, "-once").CombinedOutput()
	require.Error(t, err, "%s", log)
	require.Contains(t, string(log), "has committed offsets for that topic before")

	var paid []string
	for _, records := range kafkatest.ReadAll(t, addrs, app+".out", kgo.ReadCommitted()) {
		for _, record := range records {
			paid = append(paid, string(record.Value))
		}
	}
	require.ElementsMatch(t, want, paid)
}
