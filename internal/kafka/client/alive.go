package client

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BlockRebalance lets rebalances wait until AllowRebalance. Poll alone does so only
// if it returns something. It waits for one that takes partitions just now.
func (c *Client) BlockRebalance() {
	ended, end := context.WithCancel(context.Background())
	end()
	c.kgo.PollRecords(ended, 1) // takes nothing
}

// Ask asks the group whether this client is still its member. While the client
// waits for others to join, it sends no heartbeats by itself.
func (c *Client) Ask(ctx context.Context) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.InstanceID = c.cfg.Group, &c.cfg.Instance
	req.MemberID, req.Generation = c.kgo.GroupMetadata()
	resp, err := req.RequestWith(ctx, c.kgo)
	if err != nil {
		return err
	}
	if err = kerr.ErrorForCode(resp.ErrorCode); err == nil || errors.Is(err, kerr.RebalanceInProgress) {
		c.beat.lapsed.Store(false)
		return nil
	}
	return err
}
