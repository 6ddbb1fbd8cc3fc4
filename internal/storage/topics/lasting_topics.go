package topics

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// keepRecords keeps open dead letters and the rows of updating views from expiring, unless their topic has a retention of its own.
func (k *Manager) keepRecords(ctx context.Context) error {
	problems, err := k.checkLastingTopics(ctx, false)
	if err != nil {
		return err
	}
	for _, p := range problems {
		if !p.Warning {
			return errclass.Refused(p.asError(nil))
		}
		k.Log.Warn("open dead letters or the rows of a view can expire", "topic", p.Topic, "problem", p.Text, "fix", p.Fix)
	}
	return nil
}

// checkLastingTopics removes their default retention, and returns a problem for each that can still lose records.
func (k *Manager) checkLastingTopics(ctx context.Context, dry bool) (problems []Problem, _ error) {
	isFirstStart := func() (bool, error) {
		offsets, err := k.groupOffsets(ctx)
		return len(offsets) == 0, err
	}
	viewTopics := k.Plan.ViewTopics()
	for _, topic := range slices.Concat(k.Plan.PolicyTopics(), viewTopics) {
		if k.Catalog.Known(topic) == nil || k.Plan.Slice != nil {
			continue
		}
		hasRows := slices.Contains(viewTopics, topic)
		t := client.LastingTopic{Name: topic, HasRows: hasRows, Admin: k.Admin, DryRun: dry, IsFirstStart: isFirstStart}
		removed, risk, err := t.Keep(ctx)
		switch {
		case err != nil:
			return problems, err
		case risk != nil:
			problems = append(problems, Problem{Topic: topic, Kind: Config, Warning: !risk.Refuses, Text: risk.Cause.Error(), Fix: risk.Remedy})
		case len(removed) > 0 && !dry:
			k.Log.Info("removed the default retention of a topic whose records must not expire", "topic", topic, "configs", removed)
		}
	}
	return problems, nil
}
