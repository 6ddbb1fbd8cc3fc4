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

// Joins notes whether the group may know of this client: it does from the first
// JoinGroup on, and the client learns as whom only when all others have joined.
type Joins struct{ sent atomic.Bool }

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (j *Joins) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, written int, _, _ time.Duration, _ error) {
	if written > 0 && kmsg.Key(key) == kmsg.JoinGroup {
		j.sent.Store(true)
	}
}

const (
	retirePatience = 3 * time.Second        // how long a stop waits for a join to be answered: others may hear of it a second later
	joinPatience   = time.Second            // the same for a member that leaves, and needs no answer
	leavePatience  = 2 * time.Second        // how long it goes on to leave a group that does not know the client yet
	leaveAgain     = 100 * time.Millisecond // and how often
)

// Retire has the client join its group no more. It reports whether none of its joins is under way: one takes as long as all others
// need to join, and may never be answered.
func (c *Client) Retire(ctx context.Context) bool {
	c.kgo.AllowRebalance()
	ctx, cancel := context.WithTimeout(ctx, retirePatience)
	defer cancel()
	return c.kgo.LeaveGroupContext(ctx) == nil
}

// Leave leaves the group for good, so that others need not wait for the session to
// time out, also while the client joins. A static member does not leave by itself.
func (c *Client) Leave(ctx context.Context, joins *Joins) error {
	c.kgo.AllowRebalance()
	if !joins.sent.Load() {
		return nil
	}
	// The client must stop managing the group first, or its next heartbeat would
	// make it join again. It waits for a join that is under way, and that for all
	// others to join: so the group is told without waiting for long.
	joined, cancel := context.WithTimeout(ctx, joinPatience)
	err := c.kgo.LeaveGroupContext(joined)
	cancel()
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	for began := time.Now(); ; {
		gone, err := c.leave(ctx)
		if gone || err != nil || time.Since(began) > leavePatience {
			return err
		}
		// the join may have been sent and not have arrived
		if sleep.For(ctx, leaveAgain) != nil {
			return ctx.Err()
		}
	}
}

// leave tells the group that this member is gone, by the name that it is known by
// before it has joined, too. It reports whether the group knew it, or had given it
// an answer that it must have known.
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
