package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// because says why internal topics must have the settings that want gives them.
var because = map[string]string{
	"cleanup.policy":                  "rows of state would be lost or kept for ever, or records replaced before they are read",
	"delete.retention.ms":             "a restore must come to deletions before they are gone",
	"message.timestamp.after.max.ms":  "records with event times ahead of the broker's clock would be refused",
	"message.timestamp.before.max.ms": "records with old event times would be refused",
	"message.timestamp.type":          "event times would be replaced by the broker's clock",
	"retention.bytes":                 "records that are still needed would be deleted once there are many",
	"retention.ms":                    "records that are still needed would be deleted by their event time",
}

// leastDeletions is the least that a changelog may keep deletions for. Where it is
// less than want says, local state is trusted for less long.
const leastDeletions = time.Hour

// check compares an existing topic with what is needed. An administrator may have
// made or changed it.
func (k *Keeper) check(ctx context.Context, w wanted, t *flow.Topic) error {
	if t.Partitions != w.partitions {
		return fmt.Errorf("internal topic %s has %d partitions and needs %d, as many as what feeds it has: "+
			"the number of partitions of a source has changed, and equal keys would no longer meet their state; "+
			"reset the application", w.name, t.Partitions, w.partitions)
	}
	configs, err := k.Admin.DescribeTopicConfigs(ctx, w.name)
	if err != nil {
		return fmt.Errorf("cannot read the configuration of internal topic %s: %w", w.name, err)
	}
	r, err := configs.On(w.name, nil)
	if err != nil {
		return fmt.Errorf("cannot read the configuration of internal topic %s: %w", w.name, err)
	}
	has := map[string]string{}
	for _, kv := range r.Configs {
		has[kv.Key] = kv.MaybeValue()
	}
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(w.configs)) {
		if !w.fits(key, has) {
			errs = append(errs, fmt.Errorf("internal topic %s has %s=%s and needs %s: %s; change it, as with kafka-configs.sh",
				w.name, key, has[key], w.configs[key], because[key]))
		}
	}
	return errors.Join(errs...)
}

// fits reports whether a setting does, though it may be another than want's.
// Brokers may lack some.
func (w wanted) fits(key string, has map[string]string) bool {
	value, known := has[key]
	if !known || value == w.configs[key] {
		return true
	}
	deletes, compacts := strings.Contains(has["cleanup.policy"], "delete"), strings.Contains(has["cleanup.policy"], "compact")
	switch key {
	case "cleanup.policy": // to delete too does no harm where retention has no end
		return w.policy != "delete" && deletes && compacts
	case "retention.ms", "retention.bytes":
		return !deletes
	case "delete.retention.ms":
		ms, err := strconv.ParseInt(value, 10, 64)
		return err == nil && ms >= leastDeletions.Milliseconds()
	}
	return false
}
