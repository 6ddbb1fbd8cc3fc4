package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
)

// Thresholds for topic configs.
const (
	// minDeleteRetentionMs is the lowest accepted delete.retention.ms. A restoration must finish within it.
	minDeleteRetentionMs = 60 * 60 * 1000
	// minTimestampLimitMs is the lowest accepted timestamp limit. It allows for clock skew and for the delay of a record.
	minTimestampLimitMs = 60 * 1000
	// foreverMs is 200 years, from which a duration counts as unlimited. Redpanda reports 292 years for "unlimited".
	foreverMs = 200 * 365 * 24 * 60 * 60 * 1000
	// foreverBytes is the size from which retention.bytes counts as unlimited.
	foreverBytes = 1 << 60
)

// Consequences of unsuitable configs, for messages.
const (
	currentRejected   = "clock skew or a delay would make the brokers reject records"
	eventTimeReplaced = "event times would be replaced by the broker's clock"
	tombstonesExpire  = "tombstones could expire before restoration reads them"
)

// check validates an existing internal topic, which an administrator may have created or altered. It logs warnings, and returns
// an error if the topic cannot be used.
func (k *Manager) check(ctx context.Context, w topicSpec, t *flow.Topic) error {
	problems := k.partitionProblems(w, t.Partitions)
	has, err := k.configsOf(ctx, w.name)
	switch {
	case err == nil:
		problems = append(problems, w.configProblems(has)...)
	case cannotDescribe(err):
		k.warnOfUnknownConfigs(w.name, err)
	default:
		return fmt.Errorf("cannot read the configuration of internal topic %s: %w", w.name, err)
	}
	return k.report(problems)
}

// configsOf returns the configs of a topic that is in the catalog. It asks again if the broker did not know the topic yet.
func (k *Manager) configsOf(ctx context.Context, name string) (has map[string]string, err error) {
	cached := true
	err = retryUnknownTopic(ctx, func() (err error) {
		if !cached {
			if err := k.Catalog.Load(ctx, name); err != nil {
				return err
			}
		}
		cached = false
		has, err = k.Catalog.Configs(name)
		return err
	})
	return has, err
}

// cannotDescribe reports whether err means that the brokers do not provide topic configs.
func cannotDescribe(err error) bool { return client.IsUnsupported(err) || client.IsConfigRejected(err) }

// warnOfUnknownConfigs warns once that topic configs are unavailable.
func (k *Manager) warnOfUnknownConfigs(topic string, err error) {
	if cannotDescribe(err) {
		k.Catalog.WarnUnsupported(k.Log, kmsg.DescribeConfigs, "topic", topic, "error", err)
	} else if k.Catalog.MarkDenied("DESCRIBE_CONFIGS", topic) {
		k.Log.Warn("cannot read the configuration of a topic; records are not checked against its limits, so one that the "+
			"topic rejects stops the application; check the DescribeConfigs ACL on the topic", "topic", topic, "error", err)
	}
}

func (k *Manager) partitionProblems(w topicSpec, has int32) []Problem {
	if has == w.partitions {
		return nil
	}
	fix := remedy.Choice(
		"to keep the state, "+rescaleRemedy,
		"to discard it, reset the application",
		"if the topic was created in advance with the wrong count and is still empty, delete it and run: "+
			k.createCommand(w, k.Replication, w.required(w.policy())),
	)
	return []Problem{{Topic: w.name, Kind: Partitioning, Fix: fix, Text: fmt.Sprintf(
		"internal topic %s has %d partitions and needs %d to match its source topics: a source's partition count has changed, "+
			"so keys no longer map to the partitions that hold their state", w.name, has, w.partitions)}}
}

// A finding is the judgment of one config that has an unsuitable value.
type finding struct {
	fatal       bool
	want        string
	consequence string
}

// configProblems judges the configs that the brokers report for the topic. Configs that they omit are accepted.
func (w topicSpec) configProblems(has map[string]string) (problems []Problem) {
	if w.isReport() {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(has)) {
		f := w.judge(key, has)
		if chosen, ok := w.overrides[key]; ok && !f.fatal && !sameValue(has[key], chosen) {
			f = finding{want: chosen, consequence: overridesSetting + " applies only when a topic is created, and if the brokers support it"}
		}
		if f.consequence == "" {
			continue
		}
		p := Problem{Topic: w.name, Kind: Config, Warning: !f.fatal}
		change := map[string]string{key: f.want}
		if key == cleanupPolicy && f.want != "compact" { // adding delete must not activate a finite retention
			required := w.required(f.want)
			change[retentionMs], change[retentionBytes] = required[retentionMs], required[retentionBytes]
		}
		switch {
		case f.fatal:
			p.Text = fmt.Sprintf("internal topic %s has %s=%s and needs %s: %s", w.name, key, has[key], f.want, f.consequence)
			p.Fix = "change it with: " + w.alterCommand(change)
		default:
			p.Text = fmt.Sprintf("internal topic %s has %s=%s instead of %s: %s", w.name, key, has[key], f.want, f.consequence)
			p.Fix = "if the brokers allow it, change it with: " + w.alterCommand(change)
		}
		problems = append(problems, p)
	}
	return problems
}

// judge returns the finding for one config, which is zero if the value is suitable.
func (w topicSpec) judge(key string, has map[string]string) finding {
	switch value := has[key]; key {
	case cleanupPolicy:
		return w.judgePolicy(has)
	case retentionMs, retentionBytes:
		return w.judgeRetention(key, has)
	case timestampBeforeMs, timestampAfterMs, timestampEitherMs:
		return w.judgeTimestampLimit(key, has)
	case timestampType:
		if w.role == repartition && value != createTime {
			return finding{true, createTime, eventTimeReplaced}
		}
	case deleteRetentionMs:
		if w.holdsState() && client.ParseDeleteRetention(value).Milliseconds() < minDeleteRetentionMs {
			return finding{true, tombstoneRetention, tombstonesExpire}
		}
	}
	return finding{}
}

func (w topicSpec) judgePolicy(has map[string]string) finding {
	compacts, deletes := strings.Contains(has[cleanupPolicy], "compact"), strings.Contains(has[cleanupPolicy], "delete")
	expires := deletes && !(retainsForever(retentionMs, has[retentionMs]) && retainsForever(retentionBytes, has[retentionBytes]))
	switch {
	case !w.holdsState() && compacts:
		return finding{true, w.policy(), "records would be compacted before they are read"}
	case w.holdsState() && !compacts && expires:
		return finding{true, w.policy(), "state would be lost"}
	case w.holdsState() && !compacts:
		return finding{false, w.policy(), "every update is kept, so the topic grows faster and restoration takes longer"}
	case w.role != compactedLog && !deletes:
		return finding{false, w.policy(), "obsolete records cannot be purged, so the topic grows without limit"}
	}
	return finding{}
}

func (w topicSpec) judgeRetention(key string, has map[string]string) finding {
	policy, known := has[cleanupPolicy]
	if !known {
		policy = w.policy()
	}
	policyIsFatal := known && w.judgePolicy(has).fatal // its fix covers retention
	if !strings.Contains(policy, "delete") || policyIsFatal || retainsForever(key, has[key]) {
		return finding{}
	}
	value, _ := strconv.ParseInt(has[key], 10, 64)
	if chosen, err := strconv.ParseInt(w.overrides[key], 10, 64); err == nil && chosen >= 0 && value >= chosen {
		return finding{false, unlimited, "as chosen, the brokers may delete records before they are processed, which stops the application"}
	}
	kind := map[string]string{retentionMs: "time", retentionBytes: "size"}[key]
	return finding{true, w.required(policy)[key], kind + "-based retention would delete records that are still needed"}
}

func (w topicSpec) judgeTimestampLimit(key string, has map[string]string) finding {
	ms, err := strconv.ParseInt(has[key], 10, 64)
	switch {
	case err != nil || ms < 0 || ms >= foreverMs || has[timestampType] == "LogAppendTime" && w.role != repartition:
	case ms < minTimestampLimitMs:
		return finding{true, noTimestampLimit, currentRejected}
	case w.role == repartition: // the other topics get timestamps within the limit
		return finding{false, noTimestampLimit, fmt.Sprintf("records whose event time is more than %v from the clock go to the error policy",
			time.Duration(ms)*time.Millisecond)}
	}
	return finding{}
}

// retainsForever reports whether a value of retention.ms or retention.bytes sets no limit.
func retainsForever(key, value string) bool {
	n, err := strconv.ParseInt(value, 10, 64)
	return value == "" || err == nil && (n < 0 || key == retentionMs && n >= foreverMs || n >= foreverBytes)
}

// sameValue compares config values, which brokers may report in another notation than they were set in.
func sameValue(a, b string) bool {
	x, xerr := strconv.ParseFloat(a, 64)
	y, yerr := strconv.ParseFloat(b, 64)
	return strings.EqualFold(a, b) || xerr == nil && yerr == nil && x == y
}
