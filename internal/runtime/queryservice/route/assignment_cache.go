package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Member identifies an app instance in the consumer group.
type Member struct {
	Instance string
	Address  string // advertised query address; empty if the instance does not serve queries
}

// Group is an immutable snapshot of the consumer group's task assignment.
type Group struct {
	fetchedAt   time.Time // taken before the DescribeGroups request was sent
	generation  int32     // the generation that this instance knew at fetchedAt
	rebalancing bool      // the members and tasks are those of an earlier generation

	members  []Member
	owners   map[assignor.Task]Member
	standbys map[assignor.Task][]Member // assigned standby replicas, which may not have caught up
}

// GroupOf builds a Group from a DescribeGroups response. It returns nil during a rebalance, when brokers omit the
// assignments.
func GroupOf(described kadm.DescribedGroup) *Group {
	g := &Group{owners: map[assignor.Task]Member{}, standbys: map[assignor.Task][]Member{}}
	for _, m := range described.Members {
		joined, hasJoined := m.Join.AsConsumer()
		assigned, isAssigned := m.Assigned.AsConsumer()
		if !hasJoined || !isAssigned {
			continue
		}
		seen, err := assignor.ParseMemberInfo(joined, assigned)
		if err != nil {
			continue // not a Weir member, or an unknown metadata version
		}
		member := Member{seen.Instance, seen.Address}
		if !slices.Contains(g.members, member) {
			g.members = append(g.members, member)
		}
		for _, t := range seen.Tasks {
			g.owners[t] = member
		}
		for _, t := range seen.Copies {
			if !slices.Contains(g.standbys[t], member) {
				g.standbys[t] = append(g.standbys[t], member)
			}
		}
	}
	if len(g.members) == 0 {
		return nil
	}
	return g
}

// Members returns the distinct instances in the group.
func (g *Group) Members() []Member { return g.members }

// Rate limit and timeout of DescribeGroups requests.
const (
	minRefreshInterval = 100 * time.Millisecond
	refreshTimeout     = 5 * time.Second
)

// groupCache caches the latest Group. The snapshot is only a routing hint: the queried instance checks ownership
// itself.
type groupCache struct {
	describe    func(context.Context) (*Group, error)
	generation  func() int32 // returns the latest group generation known to this instance
	minInterval time.Duration

	mu       sync.Mutex // guards the fields below
	newest   *Group
	inFlight *refresh // nil if no refresh is running
}

// refresh is one DescribeGroups request, shared by all callers that wait for it.
type refresh struct {
	done chan struct{}
	err  error
}

// fetchedAfter returns a snapshot that was requested after t, refreshing the cache if necessary.
func (c *groupCache) fetchedAfter(ctx context.Context, t time.Time) (*Group, error) {
	for {
		c.mu.Lock()
		g := c.newest
		if g != nil && g.fetchedAt.After(t) {
			if g.generation != c.generation() {
				c.startRefresh() // tasks may have moved; refresh in the background for the next query
			}
			c.mu.Unlock()
			return g, nil
		}
		current := c.startRefresh()
		c.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-current.done:
			if current.err != nil {
				return nil, current.err
			}
		}
	}
}

// startRefresh returns the running refresh, or starts one. The caller holds c.mu.
func (c *groupCache) startRefresh() *refresh {
	if c.inFlight == nil {
		c.inFlight = &refresh{done: make(chan struct{})}
		go c.run(c.inFlight, c.newest)
	}
	return c.inFlight
}

func (c *groupCache) run(current *refresh, before *Group) {
	ctx, cancel := context.WithTimeout(context.Background(), refreshTimeout)
	defer cancel()
	if before != nil {
		_ = sleep.For(ctx, c.minInterval-time.Since(before.fetchedAt)) // always shorter than the timeout
	}
	fetchedAt, generation := time.Now(), c.generation()
	described, err := c.describe(ctx)
	g := Group{fetchedAt: fetchedAt, generation: generation, rebalancing: described == nil}
	if described == nil {
		described = before // most tasks keep their owner during a rebalance
	}
	if described != nil {
		g.members, g.owners, g.standbys = described.members, described.owners, described.standbys
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		current.err = fmt.Errorf("cannot fetch the task assignment from the brokers: %w", err)
	} else {
		c.newest = &g
	}
	c.inFlight = nil
	close(current.done)
}

var errNoOwner = errors.New("the partition has no known owner in the consumer group")
