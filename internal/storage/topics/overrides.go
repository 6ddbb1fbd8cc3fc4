package topics

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
)

// overridesSetting names the source of Manager.Overrides in messages.
const overridesSetting = "internal-topic-config (Config.InternalTopicConfig)"

// overrideMinimums holds the lowest value that each numeric config may be overridden with.
var overrideMinimums = map[string]struct {
	least    int64
	negative bool   // a negative value means unlimited
	below    string // consequence of a lower value
}{
	deleteRetentionMs: {minDeleteRetentionMs, true, tombstonesExpire},
	retentionMs:       {24 * 60 * 60 * 1000, true, "an outage would lose unprocessed records"},
	retentionBytes:    {1 << 30, true, "a backlog would lose unprocessed records"},
	timestampBeforeMs: {minTimestampLimitMs, false, currentRejected},
	timestampAfterMs:  {minTimestampLimitMs, false, currentRejected},
	timestampEitherMs: {minTimestampLimitMs, false, currentRejected},
	maxMessageBytes:   {1 << 10, false, "hardly any record would fit"},
	segmentBytes:      {1 << 20, false, batchRejected},
}

const batchRejected = "brokers would reject record batches that are larger than a segment"

// CheckOverrides returns an error that names each override of an internal topic config that is malformed or would break
// correctness. Configs that do not concern Weir are left to the brokers to validate.
func CheckOverrides(overrides map[string]string) error {
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		if reason := overrideRejection(key, overrides); reason != "" {
			errs = append(errs, fmt.Errorf("topic config %q cannot be set to %q: %s", key, overrides[key], reason))
		}
	}
	return errors.Join(errs...)
}

// overrideRejection returns why an override is rejected, or "".
func overrideRejection(key string, overrides map[string]string) string {
	value := overrides[key]
	switch {
	case key == "" || strings.ContainsAny(key, " \t\r\n=") || key != strings.ToLower(key):
		return "it is not the name of a topic config, such as segment.bytes"
	case strings.TrimSpace(value) == "":
		return "the value is empty; remove the override"
	case key == cleanupPolicy:
		return "each kind of internal topic needs its own policy; remove the override"
	case key == timestampType && value != createTime:
		return eventTimeReplaced + "; remove the override"
	case key == uncleanLeaderEnable && !strings.EqualFold(value, "false"):
		return "a leader election could lose committed state; remove the override"
	}
	rule, ok := overrideMinimums[key]
	if !ok {
		return ""
	}
	n, err := strconv.ParseInt(value, 10, 64)
	batchBytes, _ := strconv.ParseInt(overrides[maxMessageBytes], 10, 32)
	switch {
	case err != nil:
		return "the value must be an integer, without a unit"
	case n < 0 && rule.negative:
	case n < rule.least:
		return fmt.Sprintf("%s; use at least %d", rule.below, rule.least)
	case key == segmentBytes && n < batchBytes:
		return fmt.Sprintf("%s; use at least %d (max.message.bytes)", batchRejected, batchBytes)
	}
	return ""
}

// retentionOverrideProblems rejects a finite retention if the brokers can purge topics, because it could then only lose records.
func retentionOverrideProblems(overrides map[string]string, missing []client.OptionalRequest) (problems []Problem) {
	if slices.ContainsFunc(missing, func(r client.OptionalRequest) bool { return r.Key == kmsg.DeleteRecords }) {
		return nil
	}
	for _, key := range []string{retentionBytes, retentionMs} {
		if value, ok := overrides[key]; ok && !retainsForever(key, value) {
			problems = append(problems, Problem{Kind: Config, Fix: "remove the override: Weir purges processed records itself", Text: fmt.Sprintf(
				"%s sets %s=%s, which could delete unprocessed records and is accepted only on brokers without DeleteRecords",
				overridesSetting, key, value)})
		}
	}
	return problems
}
