package client

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// A LastingTopic is a user's topic whose records must not expire, unless it has a retention of its own.
type LastingTopic struct {
	Name         string
	HasRows      bool // of a table; otherwise it has dead letters
	Admin        *kadm.Client
	DryRun       bool
	IsFirstStart func() (bool, error) // of its writer
}

// A LossRisk says how a topic can lose records that are still needed.
type LossRisk struct {
	Cause   error
	Remedy  string
	Refuses bool // otherwise it is a warning
}

// Keep removes the topic's default retention, and returns the names of those configs. risk is what only an administrator can remove.
//
// A denied change refuses only a first start, because stopping a deployed writer would not save its records. Compaction of dead
// letters always refuses, because it is the writer's next dead letter that deletes an earlier one.
func (t LastingTopic) Keep(ctx context.Context) (removed []string, risk *LossRisk, _ error) {
	retention, err := FindDefaultRetention(ctx, t.Admin, t.Name)
	if err != nil {
		return nil, nil, err
	}
	switch isCompacted := strings.Contains(retention.Policy, "compact"); {
	case isCompacted && t.HasRows: // compact,delete says that rows may expire
		return nil, nil, nil
	case isCompacted:
		return nil, compactionRisk(retention), nil
	}
	alter := t.Admin.AlterTopicConfigs
	if t.DryRun {
		alter = t.Admin.ValidateAlterTopicConfigs
	}
	isDenied, cause := retention.Remove(ctx, alter)
	switch {
	case cause == nil:
		return retention.Limits, nil, nil
	case !isDenied:
		return nil, nil, cause
	}
	isFirstStart, err := t.IsFirstStart()
	if err != nil {
		return nil, nil, err
	}
	return nil, &LossRisk{Cause: cause, Remedy: retention.Remedy(), Refuses: isFirstStart}, nil
}

func compactionRisk(r DefaultRetention) *LossRisk {
	configs := "cleanup.policy=delete"
	if !strings.Contains(r.Policy, "delete") { // the retention has had no effect, and would delete the older dead letters at once
		configs += ",retention.bytes=-1,retention.ms=-1"
	}
	return &LossRisk{
		Cause: fmt.Errorf("dead-letter topic %s is compacted, so it would keep only the last dead letter of each key", r.Topic),
		Remedy: fmt.Sprintf("use another topic, or turn compaction off with: kafka-configs.sh --bootstrap-server $BROKERS --alter "+
			"--topic %s --add-config %s", r.Topic, configs),
		Refuses: true,
	}
}
