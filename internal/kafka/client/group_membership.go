package client

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BlockRebalance blocks rebalances until AllowRebalance is called; Poll does so only if it returns data. It waits for a
// revocation in progress.
func (c *Client) BlockRebalance() {
	ended, end := context.WithCancel(context.Background())
	end()
	c.kgo.PollRecords(ended, 1) // returns no records, because the context is canceled
}

// ConfirmMembership sends a heartbeat and returns nil if the client is still a group member. franz-go sends no
// heartbeats while a join is pending.
func (c *Client) ConfirmMembership(ctx context.Context) error {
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
