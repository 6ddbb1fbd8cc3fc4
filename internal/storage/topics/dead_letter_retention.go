package topics

import (
	"context"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// keepDeadLetters keeps open dead letters from expiring, unless their topic has a retention of its own.
func (k *Manager) keepDeadLetters(ctx context.Context) error {
	problems, err := k.checkDeadLetterTopics(ctx, false)
	if err != nil {
		return err
	}
	for _, p := range problems {
		if !p.Warning {
			return errclass.Refused(p.asError(nil))
		}
		k.Log.Warn("open dead letters can expire", "topic", p.Topic, "problem", p.Text, "fix", p.Fix)
	}
	return nil
}

// checkDeadLetterTopics removes their default retention, and returns a problem for each that can still lose open dead letters.
func (k *Manager) checkDeadLetterTopics(ctx context.Context, dry bool) (problems []Problem, _ error) {
	isFirstStart := func() (bool, error) {
		offsets, err := k.groupOffsets(ctx)
		return len(offsets) == 0, err
	}
	for _, topic := range k.Plan.PolicyTopics() {
		if k.Catalog.Known(topic) == nil || k.Plan.Slice != nil {
			continue
		}
		removed, risk, err := client.DeadLetterTopic{Name: topic, Admin: k.Admin, DryRun: dry, IsFirstStart: isFirstStart}.Keep(ctx)
		switch {
		case err != nil:
			return problems, err
		case risk != nil:
			problems = append(problems, Problem{Topic: topic, Kind: Config, Warning: !risk.Refuses, Text: risk.Cause.Error(), Fix: risk.Remedy})
		case len(removed) > 0 && !dry:
			k.Log.Info("removed the default retention of a dead-letter topic", "topic", topic, "configs", removed)
		}
	}
	return problems, nil
}
