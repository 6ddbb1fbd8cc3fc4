package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// TooLarge returns what to stop with if the group could not be joined because it has become too large: the brokers keep
// what its members say of themselves, and the tasks that they have, in one record, and answer that they had an unexpected
// error where that is larger than its topic takes. Else it returns nil: other errors of that name pass.
func (c *Client) TooLarge(ctx context.Context, err error) error {
	const topic, key = "__consumer_offsets", "max.message.bytes"
	if !errors.Is(err, kerr.UnknownServerError) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	admin := kadm.NewClient(c.kgo)
	groups, gerr := admin.DescribeGroups(ctx, c.cfg.Group)
	configs, cerr := admin.DescribeTopicConfigs(ctx, topic)
	if gerr != nil || cerr != nil {
		return nil
	}
	// About as many bytes as a member sends when it joins are kept of each, and the tasks of all.
	size := c.beat.joined.Load()*int64(len(groups[c.cfg.Group].Members)) + c.beat.synced.Load()
	for _, r := range configs {
		for _, kv := range r.Configs {
			if most, err := strconv.ParseInt(kv.MaybeValue(), 10, 64); kv.Key == key && err == nil && size > most {
				return &SettingError{Err: kerr.UnknownServerError, Text: fmt.Sprintf("group %s has become larger than the brokers "+
					"take: its members and their tasks take about %d bytes, and %s takes %d (%s); let it take more, or run fewer "+
					"workers (Config.Workers)", c.cfg.Group, size, topic, most, key)}
			}
		}
	}
	return nil
}
