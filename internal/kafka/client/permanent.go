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
)

// permanent are answers that another try does not change: what was asked for is not allowed, not valid or not known.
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
	kgo.ErrMaxDecompress, // the client's own, which fetches nothing more of the partition
}

// Permanent reports whether an error is an answer of the brokers that stays the same until somebody changes something.
func Permanent(err error) bool {
	for _, e := range permanent {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// A SettingError says which setting of the app the brokers refuse, and what they take.
type SettingError struct {
	Text string
	Err  error
}

func (e *SettingError) Error() string { return e.Text + ": " + e.Err.Error() }
func (e *SettingError) Unwrap() error { return e.Err }

// Explain makes a *SettingError of an answer that is about a setting. Other errors come back as they are.
func (c *Client) Explain(ctx context.Context, err error) error {
	return Explain(ctx, kadm.NewClient(c.kgo), &c.cfg, err)
}

// Explain is that of a client with this configuration.
func Explain(ctx context.Context, admin *kadm.Client, c *Config, err error) error {
	var told *SettingError
	if !Permanent(err) || errors.As(err, &told) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if text := c.about(ctx, admin, err); text != "" {
		return &SettingError{Text: text, Err: err}
	}
	return err
}

// about is what there is to say of the setting that an answer is about; it is empty if it is about none.
func (c *Config) about(ctx context.Context, admin *kadm.Client, err error) string {
	switch {
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		return fmt.Sprintf("transaction-timeout (Config.TransactionTimeout) is %v, and the brokers take at most %s",
			c.TransactionTimeout, limits(ctx, admin, "transaction.max.timeout.ms"))
	case errors.Is(err, kerr.InvalidSessionTimeout):
		return fmt.Sprintf("session-timeout (Config.SessionTimeout) is %v, and the brokers take no less than %s and no more than %s",
			c.SessionTimeout, limits(ctx, admin, "group.min.session.timeout.ms"), limits(ctx, admin, "group.max.session.timeout.ms"))
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		return fmt.Sprintf("group %s has members that are no instances of this application%s: an application's name is that of its group, "+
			"and no other program may use it; stop the others, or give the application another name (Config.ID)",
			c.Group, others(ctx, admin, c.Group))
	case errors.Is(err, kerr.GroupMaxSizeReached):
		return fmt.Sprintf("group %s has as many members as the brokers take, %s: each worker of each instance is one; "+
			"run fewer (Config.Workers)", c.Group, limits(ctx, admin, "group.max.size"))
	case errors.Is(err, kgo.ErrMaxDecompress):
		return "records take more memory than the client allows once they are decompressed: let it take more with " +
			"kgo.MaxDecompressBatchBytes in Config.Client"
	case errors.Is(err, kerr.OffsetMetadataTooLarge):
		return fmt.Sprintf("the brokers take less metadata with an offset than a commit has, %s; let them take the default, 4096 bytes",
			limits(ctx, admin, "offset.metadata.max.bytes"))
	}
	return ""
}

// limits returns a broker's setting for people, with its name: it can differ between brokers, or be kept from us.
func limits(ctx context.Context, admin *kadm.Client, key string) string {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return "what " + key + " says"
	}
	configs, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil {
		return "what " + key + " says"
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
	return "what " + key + " says"
}

// others says who is in a group; it is empty if that cannot be told.
func others(ctx context.Context, admin *kadm.Client, group string) string {
	groups, err := admin.DescribeGroups(ctx, group)
	if err := cmp.Or(err, groups.Error()); err != nil {
		return ""
	}
	var who []string
	for _, m := range groups[group].Members {
		if who = append(who, fmt.Sprintf("client %q at %s", m.ClientID, strings.TrimPrefix(m.ClientHost, "/"))); len(who) == 3 {
			break
		}
	}
	if len(who) == 0 {
		return ""
	}
	return ", as " + strings.Join(who, ", ")
}
