package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An OptionalRequest is a request that some Kafka-compatible services lack, and that applications can run without.
type OptionalRequest struct {
	Key     kmsg.Key
	Without string // consequence of running without it
}

var optionalRequests = []OptionalRequest{
	{kmsg.DeleteRecords, "repartition topics and the changelogs of windows, joins and database sinks are not purged"},
	{kmsg.OffsetForLeaderEpoch, "log truncation in input topics is detected only if the log ends before the committed offset"},
	{kmsg.DescribeConfigs, "topic configs are not verified, and a record that a topic rejects stops the application"},
	{kmsg.DescribeProducers, "transactions that block a source topic cannot be identified"},
	{kmsg.DescribeTransactions, "after a crash, other instances wait for the transaction timeout before they take over"},
	{kmsg.ListTransactions, "after a crash, other instances wait for the transaction timeout before they take over"},
}

// MissingRequests returns the optional requests that a broker does not advertise, or that kgo.MaxVersions excludes.
func MissingRequests(ctx context.Context, cl *kgo.Client) (missing []OptionalRequest, err error) {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the requests that the brokers support: %w", err)
	}
	brokers := NewCapabilities(cl, resp)
	for _, r := range optionalRequests {
		if !brokers.Supports(r.Key, 0) {
			missing = append(missing, r)
		}
	}
	return missing, nil
}

// IsUnsupported reports whether a request failed because the brokers do not implement it.
func IsUnsupported(err error) bool {
	if err == nil {
		return false
	}
	// franz-go does not export the errors for a request that a broker does not advertise or that kgo.MaxVersions excludes.
	text := err.Error()
	return errors.Is(err, kerr.UnsupportedVersion) || strings.Contains(text, "broker is too old") ||
		strings.Contains(text, "request key is unknown")
}

// WarnIfUnsupported reports whether err means that the brokers lack an optional request, and if so calls WarnUnsupported. key
// identifies the request unless err names another.
func (c *Catalog) WarnIfUnsupported(log *slog.Logger, key kmsg.Key, err error) bool {
	if !IsUnsupported(err) {
		return false
	}
	var failed *kadm.ShardErrors
	if errors.As(err, &failed) {
		if i := slices.IndexFunc(optionalRequests, func(r OptionalRequest) bool { return r.Key.Name() == failed.Name }); i >= 0 {
			key = optionalRequests[i].Key
		}
	}
	c.WarnUnsupported(log, key, "error", err)
	return true
}

// WarnUnsupported logs the consequence of running without an optional request, once per instance and request.
func (c *Catalog) WarnUnsupported(log *slog.Logger, key kmsg.Key, attrs ...any) {
	for _, r := range optionalRequests {
		if r.Key == key && c.MarkDenied(key.Name(), "") {
			log.Warn("the brokers do not support an optional request; continuing without it",
				append([]any{"request", key.Name(), "without_it", r.Without}, attrs...)...)
		}
	}
}
