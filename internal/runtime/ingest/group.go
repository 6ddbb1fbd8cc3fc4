package ingest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
)

// The group protocol: each member's metadata is its priority in decimal. The group leader assigns activeAssignment to the member with
// the highest one, and nothing to the others. The active member's priority is the generation, so it keeps the role through
// rebalances. A new member has 0. A member that resigned has minus the time, so that failing members take turns.
const (
	protocolType     = "weir-ingest"
	protocolName     = "priority"
	activeAssignment = "active"

	positionKey  = "position"
	leaveTimeout = 2 * time.Second
)

var errRoleLost = errors.New("this instance is no longer the active member of its group")

// Group is an Election by Kafka's group protocol. The group has the name of the position topic.
type Group struct {
	cfg     *Config
	timeout time.Duration // session timeout
	client  *kgo.Client
	life    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	started  bool               // belongs to the Loop's goroutine
	resigned atomic.Bool        // set by Resign, and cleared by run
	queries  chan chan<- ruling // run replies after its next request to the coordinator

	// The remaining fields belong to run.
	member     string
	generation int32
	priority   int64
	isJoined   bool
	confirmed  time.Time       // of the last successful request
	role       context.Context // nil unless this member is active
	endRole    context.CancelCauseFunc
}

// ruling is the result of a request to the coordinator.
type ruling struct {
	role context.Context // nil for a standby
	err  error
}

// NewGroup returns a Group that joins at the first Acquire, and whose roles end with ctx at the latest.
func NewGroup(ctx context.Context, cfg *Config, sessionTimeout time.Duration) (*Group, error) {
	if err := command.CheckMayProcess(cfg.Brokers); err != nil { // a member could take the source from the running instance
		return nil, err
	}
	cl, err := client.NewKgo(cfg.clientOptions()...)
	if err != nil {
		return nil, err
	}
	g := &Group{cfg: cfg, timeout: sessionTimeout, client: cl, queries: make(chan chan<- ruling)}
	g.life, g.stop = context.WithCancel(ctx)
	return g, nil
}

// Close leaves the group, so that a standby takes over at once.
func (g *Group) Close() {
	g.stop()
	g.running.Wait()
	defer g.client.Close()
	if g.member == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group, req.MemberID, req.Members = g.cfg.Name, g.member, []kmsg.LeaveGroupRequestMember{{MemberID: g.member}}
	_, _ = req.RequestWith(ctx, g.client) // otherwise the session expires
}

// Prepare implements Election.
func (*Group) Prepare(context.Context) error { return nil }

// Resign implements Election. A member without standbys keeps the role.
func (g *Group) Resign() { g.resigned.Store(true) }

// Acquire implements Election. It relies only on requests that were sent after the call: a process that resumes after a pause still
// believes that it is active, and would fence its successor.
func (g *Group) Acquire(ctx context.Context, _ *Cluster, standingBy func()) (Identity, context.Context, error) {
	if !g.started {
		g.started = true
		g.running.Go(g.run)
	}
	for {
		r := g.query(ctx)
		if r.err != nil || r.role != nil {
			return Identity{Name: g.cfg.Name, Key: positionKey}, r.role, r.err
		}
		standingBy()
		select {
		case <-ctx.Done():
		case <-time.After(g.heartbeatInterval() / 2):
		}
	}
}

func (g *Group) query(ctx context.Context) ruling {
	reply := make(chan ruling, 1)
	for queries := g.queries; ; queries = nil {
		select {
		case queries <- reply:
		case r := <-reply:
			return r
		case <-ctx.Done():
			return ruling{err: context.Cause(ctx)}
		}
	}
}

func (g *Group) heartbeatInterval() time.Duration { return min(time.Second, g.timeout/4) }

// run keeps the membership until the Group is closed.
func (g *Group) run() {
	for {
		var reply chan<- ruling
		select {
		case <-g.life.Done():
			return
		case reply = <-g.queries:
		case <-time.After(g.heartbeatInterval()):
		}
		err := g.renew()
		if err == nil {
			g.confirmed = time.Now()
		} else if time.Since(g.confirmed) >= g.timeout {
			g.loseRole(fmt.Errorf("%w: %v", errRoleLost, err))
		}
		if reply != nil {
			reply <- ruling{g.role, g.explain(err)}
		}
	}
}

// renew sends a heartbeat, and joins the group if necessary.
func (g *Group) renew() error {
	if g.resigned.Swap(false) && g.role != nil {
		g.priority, g.isJoined = -time.Now().UnixMilli(), false
	}
	for {
		var err error
		if g.isJoined {
			err = g.heartbeat()
		} else {
			err = g.join()
		}
		switch {
		case errors.Is(err, kerr.UnknownMemberID):
			g.member = ""
			g.loseRole(errRoleLost)
		case errors.Is(err, kerr.RebalanceInProgress), errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.MemberIDRequired):
		default:
			return err
		}
		g.isJoined = false
	}
}

func (g *Group) loseRole(cause error) {
	if g.role != nil {
		g.endRole(cause)
		g.role, g.priority, g.isJoined = nil, min(g.priority, 0), false
	}
}

func (g *Group) heartbeat() error {
	ctx, cancel := context.WithTimeout(g.life, g.timeout)
	defer cancel()
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.MemberID, req.Generation = g.cfg.Name, g.member, g.generation
	resp, err := req.RequestWith(ctx, g.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (g *Group) join() error {
	ctx, cancel := context.WithTimeout(g.life, 2*g.timeout+Grace) // the coordinator waits for members that have died
	defer cancel()
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.MemberID, req.ProtocolType = g.cfg.Name, g.member, protocolType
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = int32(g.timeout.Milliseconds()), int32(g.timeout.Milliseconds())
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: protocolName, Metadata: strconv.AppendInt(nil, g.priority, 10)}}
	joined, err := req.RequestWith(ctx, g.client)
	if err != nil {
		return err
	}
	if joined.MemberID != "" {
		g.member = joined.MemberID
	}
	if err := kerr.ErrorForCode(joined.ErrorCode); err != nil {
		return err
	}
	g.generation = joined.Generation
	syncing := kmsg.NewPtrSyncGroupRequest()
	syncing.Group, syncing.MemberID, syncing.Generation = g.cfg.Name, g.member, g.generation
	syncing.ProtocolType, syncing.Protocol, syncing.GroupAssignment = new(protocolType), new(protocolName), assign(joined.Members)
	synced, err := syncing.RequestWith(ctx, g.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(synced.ErrorCode); err != nil {
		return err
	}
	if string(synced.MemberAssignment) != activeAssignment {
		g.loseRole(errRoleLost)
	} else if g.priority = int64(g.generation); g.role == nil {
		g.role, g.endRole = context.WithCancelCause(g.life)
	}
	g.isJoined = true
	return nil
}

// assign chooses the active member. Only the group leader receives the list of members.
func assign(members []kmsg.JoinGroupResponseMember) (assignments []kmsg.SyncGroupRequestGroupAssignment) {
	best, highest := -1, int64(0)
	for i, m := range members {
		assignments = append(assignments, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: []byte{}})
		if priority, _ := strconv.ParseInt(string(m.ProtocolMetadata), 10, 64); best < 0 || priority > highest {
			best, highest = i, priority
		}
	}
	if best >= 0 {
		assignments[best].MemberAssignment = []byte(activeAssignment)
	}
	return assignments
}

func (g *Group) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("%s needs the Read ACL on group %s: %w", g.cfg.Terms.Subject, g.cfg.Name, err)
	}
	err = client.Explain(g.life, kadm.NewClient(g.client), &client.Config{Group: g.cfg.Name, SessionTimeout: g.timeout}, err)
	return fmt.Errorf("cannot take part in group %s, which elects the active instance: %w", g.cfg.Name, err)
}
