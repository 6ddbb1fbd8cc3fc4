package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/resume"
	"github.com/weirstream/weir/stream"
)

func TestPlanDoctorAndStartAgreeOnInputs(t *testing.T) {
	var sums release = func(top *stream.Topology) {
		top.Stream(topic("in")).GroupByKey().Reduce("total", add).Updates().To(topic("out"))
	}
	for name, c := range map[string]struct {
		damage  func(w *world) error
		fault   resume.Fault
		verdict releasecheck.Verdict
	}{
		"retention": {func(w *world) error {
			w.send("in", 1, "ann=10")
			w.deleteRecords("in")
			return nil
		}, resume.BelowStart, releasecheck.Refused},
		"beyond the end": {func(w *world) error {
			offsets := kadm.Offsets{}
			offsets.AddOffset("in", 0, 1000, -1)
			return w.admin.CommitAllOffsets(w.t.Context(), app, offsets)
		}, resume.BeyondEnd, releasecheck.Refused},
		"expired offsets": {func(w *world) error {
			_, err := w.admin.DeleteGroup(w.t.Context(), app)
			return err
		}, resume.LostOffset, releasecheck.NeedsRestore},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(sums)
				w.send("in", 0, "ann=1")
				w.settle()
				w.stopAndLeave()
				require.NoError(t, c.damage(w))

				plan, err := changeplan.Compare(t.Context(), w.job(sums), "")
				require.NoError(t, err)
				require.Equal(t, c.verdict, plan.Verdict)
				manager, err := changeplan.Connect(t.Context(), w.job(sums))
				require.NoError(t, err)
				defer manager.Client.Close()
				found, err := manager.Inspect(t.Context())
				require.NoError(t, err)

				var fault *resume.Error
				require.ErrorAs(t, w.build(sums).Run(t.Context()), &fault)
				require.Equal(t, c.fault, fault.Fault)
				require.ErrorContains(t, plan.StartErr(), fault.Error())
				require.Equal(t, fault.Cause, found[len(found)-1].Text)
				require.Equal(t, fault.Advice(), found[len(found)-1].Fix)
				if c.fault != resume.LostOffset {
					w.restoreAndStart(sums, restore.Options{AcceptGap: true})
					w.send("in", 2, "ann=100")
					w.hasRows("out", "ann=101")
				}
			})
		})
	}
}
