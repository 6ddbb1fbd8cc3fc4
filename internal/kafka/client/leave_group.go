package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// Joins is a client hook that records whether a JoinGroup request was sent. From then on the client may be a member,
// although it learns its member ID only when the join completes.
type Joins struct{ sent atomic.Bool }

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (j *Joins) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, written int, _, _ time.Duration, _ error) {
	if written > 0 && kmsg.Key(key) == kmsg.JoinGroup {
		j.sent.Store(true)
	}
}

const (
	retireTimeout = 3 * time.Second        // Retire's wait for a pending join; other members may take a second to rejoin
	joinTimeout   = time.Second            // Leave's wait for a pending join
	leaveTimeout  = 2 * time.Second        // how long Leave retries while the group does not know the member yet
	leaveBackoff  = 100 * time.Millisecond // delay between those retries
)

// Retire stops the client from rejoining its group. It returns false if a join is still pending after retireTimeout.
func (c *Client) Retire(ctx context.Context) bool {
	c.kgo.AllowRebalance()
	ctx, cancel := context.WithTimeout(ctx, retireTimeout)
	defer cancel()
	return c.kgo.LeaveGroupContext(ctx) == nil
}

// Leave removes this static member from the group, even during a join, so that its tasks move without waiting for the
// session timeout. Closing the client does not do that.
func (c *Client) Leave(ctx context.Context, joins *Joins) error {
	c.kgo.AllowRebalance()
	if !joins.sent.Load() {
		return nil
	}
	// Stop group management first, or the next heartbeat would trigger a rejoin. The timeout is short because franz-go
	// waits for a pending join, which waits for all other members.
	joined, cancel := context.WithTimeout(ctx, joinTimeout)
	err := c.kgo.LeaveGroupContext(joined)
	cancel()
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	for began := time.Now(); ; {
		gone, err := c.leave(ctx)
		if gone || err != nil || time.Since(began) > leaveTimeout {
			return err
		}
		// The JoinGroup request may still be in flight.
		if sleep.For(ctx, leaveBackoff) != nil {
			return ctx.Err()
		}
	}
}

// leave sends LeaveGroup by instance ID, which also works before the join completes. gone is true if the member was
// removed, now or after an earlier successful join.
func (c *Client) leave(ctx context.Context) (gone bool, err error) {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = c.cfg.Group
	m := kmsg.NewLeaveGroupRequestMember()
	m.InstanceID = &c.cfg.Instance
	m.MemberID, _ = c.kgo.GroupMetadata()
	req.Members = append(req.Members, m)
	resp, err := req.RequestWith(ctx, c.kgo)
	if err != nil {
		return false, err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	if err == nil && len(resp.Members) > 0 {
		err = kerr.ErrorForCode(resp.Members[0].ErrorCode)
	}
	if errors.Is(err, kerr.UnknownMemberID) {
		return m.MemberID != "", nil
	}
	return err == nil, err
}
