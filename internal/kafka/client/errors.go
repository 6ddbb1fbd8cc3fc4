package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
)

// permanent lists the errors that a retry cannot fix: unauthorized, invalid or unsupported requests.
var permanent = []error{
	kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.UnsupportedForMessageFormat,
	kerr.UnsupportedCompressionType, kerr.InvalidRequiredAcks, kerr.InvalidTopicException,
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed, kerr.ClusterAuthorizationFailed,
	kerr.DelegationTokenAuthorizationFailed, kerr.DelegationTokenExpired, kerr.SecurityDisabled,
	kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState,
	kerr.InvalidTransactionTimeout, kerr.InvalidSessionTimeout, kerr.InconsistentGroupProtocol, kerr.InvalidGroupID, kerr.GroupMaxSizeReached,
	kerr.OffsetMetadataTooLarge, kerr.InvalidCommitOffsetSize,
	kerr.InvalidReplicationFactor, kerr.InvalidPartitions, kerr.InvalidConfig, kerr.PolicyViolation,
	kerr.UnsupportedVersion, kerr.InvalidRequest,
	kgo.ErrMaxDecompress, // raised by franz-go, which then stops fetching the partition
}

// Permanent reports whether err is a Kafka error that persists until an operator intervenes.
func Permanent(err error) bool {
	for _, e := range permanent {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// SettingError wraps a Kafka error with the setting that caused it and the brokers' limit.
type SettingError struct {
	Text string
	Err  error

	remedies string // a remedy.List, if there are several
}

func (e *SettingError) Error() string { return e.Text + ": " + e.Err.Error() + e.remedies }
func (e *SettingError) Unwrap() error { return e.Err }

// Explain wraps err in a *SettingError if a setting caused it, and otherwise returns it unchanged.
func (c *Client) Explain(ctx context.Context, err error) error {
	return Explain(ctx, kadm.NewClient(c.kgo), &c.cfg, err)
}

// Explain is like Client.Explain, for callers that have only a Config.
func Explain(ctx context.Context, admin *kadm.Client, c *Config, err error) error {
	var explained *SettingError
	if !Permanent(err) || errors.As(err, &explained) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	text := c.settingHint(ctx, admin, err)
	if text == "" {
		return err
	}
	explained = &SettingError{Text: text, Err: err}
	if errors.Is(err, kerr.InconsistentGroupProtocol) {
		explained.remedies = remedy.List("stop the other consumers", "rename the application (Config.ID)")
	}
	return explained
}

// settingHint describes the setting that caused err, or returns "" if no setting did.
func (c *Config) settingHint(ctx context.Context, admin *kadm.Client, err error) string {
	switch {
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		return fmt.Sprintf("transaction-timeout (Config.TransactionTimeout) is %v, but the brokers allow at most %s",
			c.TransactionTimeout, brokerSetting(ctx, admin, "transaction.max.timeout.ms"))
	case errors.Is(err, kerr.InvalidSessionTimeout):
		return fmt.Sprintf("session-timeout (Config.SessionTimeout) is %v, but the brokers require between %s and %s",
			c.SessionTimeout, brokerSetting(ctx, admin, "group.min.session.timeout.ms"), brokerSetting(ctx, admin, "group.max.session.timeout.ms"))
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		return fmt.Sprintf("group %s has members that are not instances of this application%s; the application name is its "+
			"group ID and must not be shared", c.Group, describeMembers(ctx, admin, c.Group))
	case errors.Is(err, kerr.GroupMaxSizeReached):
		return fmt.Sprintf("group %s has reached the maximum size of %s; every worker of every instance is a member, so run "+
			"fewer workers (Config.Workers)", c.Group, brokerSetting(ctx, admin, "group.max.size"))
	case errors.Is(err, kerr.OffsetMetadataTooLarge):
		return fmt.Sprintf("offset commit metadata exceeds the broker limit of %s; restore the default of 4096 bytes",
			brokerSetting(ctx, admin, "offset.metadata.max.bytes"))
	}
	return ""
}

// brokerSetting formats the first broker's value of a setting for a message. If the value cannot be read, it returns
// only the name.
func brokerSetting(ctx context.Context, admin *kadm.Client, key string) string {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return "the value of " + key
	}
	configs, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil {
		return "the value of " + key
	}
	for _, r := range configs {
		for _, kv := range r.Configs {
			if kv.Key != key || kv.Value == nil {
				continue
			}
			if ms, err := strconv.ParseInt(*kv.Value, 10, 64); err == nil && strings.HasSuffix(key, ".ms") {
				return fmt.Sprintf("%v (%s=%d)", time.Duration(ms)*time.Millisecond, key, ms)
			}
			return fmt.Sprintf("%s (%s)", *kv.Value, key)
		}
	}
	return "the value of " + key
}

// describeMembers lists up to three members of a group for a message, or returns "" if they are unknown.
func describeMembers(ctx context.Context, admin *kadm.Client, group string) string {
	groups, err := admin.DescribeGroups(ctx, group)
	if err := cmp.Or(err, groups.Error()); err != nil {
		return ""
	}
	var members []string
	for _, m := range groups[group].Members {
		if members = append(members, fmt.Sprintf("client %q at %s", m.ClientID, strings.TrimPrefix(m.ClientHost, "/"))); len(members) == 3 {
			break
		}
	}
	if len(members) == 0 {
		return ""
	}
	return ", such as " + strings.Join(members, ", ")
}
