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

// configReasons explains, for error messages, why each internal topic setting is required.
var configReasons = map[string]string{
	"cleanup.policy":                  "state would be lost or retained forever, or records compacted before they are read",
	"delete.retention.ms":             "tombstones could expire before restoration reads them",
	"message.timestamp.after.max.ms":  "records with event times ahead of the broker's clock would be rejected",
	"message.timestamp.before.max.ms": "records with old event times would be rejected",
	"message.timestamp.type":          "event times would be replaced by the broker's clock",
	"retention.bytes":                 "size-based retention would delete records that are still needed",
	"retention.ms":                    "time-based retention would delete records that are still needed",
}

// minDeleteRetention is the lowest accepted delete.retention.ms of a changelog. Lower retention makes local state
// expire sooner.
const minDeleteRetention = time.Hour

// check validates the partition count and configuration of an existing internal topic, which an administrator may have
// created or altered.
func (k *Manager) check(ctx context.Context, w topicSpec, t *flow.Topic) error {
	if t.Partitions != w.partitions {
		return fmt.Errorf("internal topic %s has %d partitions and needs %d to match its source topics: a source's partition "+
			"count has changed, so keys no longer map to the partitions that hold their state; reset the "+
			"application", w.name, t.Partitions, w.partitions)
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
		if !w.accepts(key, has) {
			errs = append(errs, fmt.Errorf("internal topic %s has %s=%s and needs %s: %s; change it with kafka-configs.sh",
				w.name, key, has[key], w.configs[key], configReasons[key]))
		}
	}
	return errors.Join(errs...)
}

// accepts reports whether a topic setting is acceptable, even if it differs from the spec. Settings that the broker
// omits are accepted.
func (w topicSpec) accepts(key string, has map[string]string) bool {
	value, known := has[key]
	if !known || value == w.configs[key] {
		return true
	}
	deletes, compacts := strings.Contains(has["cleanup.policy"], "delete"), strings.Contains(has["cleanup.policy"], "compact")
	switch key {
	case "cleanup.policy": // compact,delete is harmless with unlimited retention
		return w.policy != "delete" && deletes && compacts
	case "retention.ms", "retention.bytes":
		return !deletes
	case "delete.retention.ms":
		ms, err := strconv.ParseInt(value, 10, 64)
		return err == nil && ms >= minDeleteRetention.Milliseconds()
	}
	return false
}
