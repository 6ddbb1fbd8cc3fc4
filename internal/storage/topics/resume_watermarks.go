package topics

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// commitWatermarks commits the operator's watermarks with the offsets that had no metadata, so that every instance finds them.
// The brokers accept such a commit only while the group has no members, so it cannot overwrite a running task's.
func (k *Manager) commitWatermarks(ctx context.Context, l *Layout, resume []checkpoint.Offset) error {
	if len(resume) == 0 {
		if len(k.Plan.ResumeWatermarks) > 0 {
			k.Log.Warn("resume-watermark is set, but no task needs it: it supplies the watermarks that are lost when a tool rewrites the " +
				"committed offsets. Remove the setting, so that its old time is not applied after a later rewrite")
		}
		return nil
	}
	var offsets kadm.Offsets
	for _, o := range resume {
		o.Meta.Topic, o.Meta.Partitions = k.Catalog.ID(o.Topic), l.Partitions(o.Topic)
		meta, err := o.Meta.Encode()
		if err != nil {
			return err
		}
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: o.Epoch, Metadata: meta})
	}
	resp, err := k.Admin.CommitOffsets(ctx, k.Plan.App, offsets)
	if err = errors.Join(err, resp.Error()); err != nil {
		facts, ferr := k.gatherFacts(ctx, l, k.current, false)
		if ferr == nil && len(releasecheck.Compare(k.Plan, l.Tasks, k.current, facts).Resume) == 0 { // another instance was first
			return nil
		}
		return fmt.Errorf("cannot commit the watermarks of resume-watermark to consumer group %s; stop all of its members first: %w",
			k.Plan.App, err)
	}
	for _, o := range resume {
		k.Log.Info("resuming at the supplied watermark", "topic", o.Topic, "partition", o.Partition, "offset", o.Offset,
			"watermark", time.UnixMilli(o.Meta.Task).UTC())
	}
	return nil
}
