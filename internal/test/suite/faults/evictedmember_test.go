package faults

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// A worker learns of its eviction from the group when a commit fails. It must rejoin, because further commits with the
// old member ID would fail too.
//
//weir:race
func TestEvictedMemberRejoins(t *testing.T) {
	simulate(t, func(t *testing.T) {
		records := input(tier.Random(t), 400)
		c := kafkatest.Fake(t)
		cluster(t, c.ListenAddrs(), records)
		cfg := configOf(c.ListenAddrs())
		cfg.Workers = 1
		var commits, refused, joined atomic.Int64
		c.ControlKey(int16(kmsg.TxnOffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if commits.Add(1) == 1 || joined.Load() > 0 || refused.Load() == 20 { // enough to detect a retry loop
				return nil, nil, false
			}
			refused.Add(1)
			return errorResponse(req, kerr.UnknownMemberID.Code), nil, true
		})
		c.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if refused.Load() > 0 {
				joined.Add(1)
			}
			return nil, nil, false
		})
		i := start(t, &instance{cfg: cfg}, (*stream.App).RunUntilEnd)
		require.NoError(t, i.wait())
		require.EqualValues(t, 1, refused.Load(), "commits attempted with the evicted member ID")
		check(t, c.ListenAddrs(), records, i.fs)
	})
}

// After a pause, the client rejoins under a new member ID while the worker still handles the commit that the pause has failed. The
// coordinator answers the old ID with FENCED_INSTANCE_ID. The member that the worker conflicts with is then its own.
//
//weir:race
func TestWorkerFencedByItsOwnClientRejoins(t *testing.T) {
	simulate(t, func(t *testing.T) {
		records := input(tier.Random(t), 400)
		c := shortSessions(t)
		cluster(t, c.ListenAddrs(), records)
		var commits, fences atomic.Int64
		c.ControlKey(int16(kmsg.EndTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if commits.Add(1) == 1 || fences.Load() > 0 {
				return nil, nil, false
			}
			resp := req.ResponseKind().(*kmsg.EndTxnResponse)
			resp.ErrorCode = kerr.ProducerFenced.Code
			return resp, nil, true
		})
		c.ControlKey(int16(kmsg.Heartbeat), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if commits.Load() < 2 || fences.Add(1) > 1 {
				return nil, nil, false
			}
			resp := req.ResponseKind().(*kmsg.HeartbeatResponse)
			resp.ErrorCode = kerr.FencedInstanceID.Code
			return resp, nil, true
		})
		i := start(t, &instance{cfg: configFor(c.ListenAddrs(), "one")}, (*stream.App).RunUntilEnd)
		require.NoError(t, i.wait())
		require.Positive(t, fences.Load(), "the error was not injected")
		check(t, c.ListenAddrs(), records, i.fs)
	})
}

// A process that is stopped while it waits for a conflicting member neither waits on, nor removes that member from the group.
//
//weir:race
func TestStopWhileFenced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		records := input(tier.Random(t), 600)
		addrs := shortSessions(t).ListenAddrs()
		cluster(t, addrs, records[:300])
		var oldLog, newLog apptest.Log
		oldConfig, newConfig := configFor(addrs, "one"), configFor(addrs, "one")
		oldConfig.Logger, newConfig.Logger = oldLog.Logger(), newLog.Logger()
		old := start(t, &instance{cfg: oldConfig}, (*stream.App).Run)
		awaitCaughtUp(t, addrs)
		successor := start(t, &instance{cfg: newConfig}, (*stream.App).Run)
		oldLog.Await(t, "worker was fenced by a group member with the same instance ID")
		began := time.Now()
		require.NoError(t, old.stop())
		require.Less(t, time.Since(began), oldConfig.SessionTimeout)
		fill(t, addrs, records[300:])
		awaitCaughtUp(t, addrs)
		require.NoError(t, successor.stop())
		require.Empty(t, newLog.Lines("session ended"))
		check(t, addrs, records, finish(t, configFor(addrs, "one"), successor.fs).fs)
	})
}
