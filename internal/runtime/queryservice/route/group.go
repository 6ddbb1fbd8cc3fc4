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

// A Member is an instance of an app as its group shows it.
type Member struct {
	Instance string
	Address  string // where it answers questions; empty if it answers none
}

// A Group is who runs what, as the brokers said at a moment. It does not change.
type Group struct {
	asked       time.Time // before the brokers were
	generation  int32     // that this instance knew of then
	rebalancing bool      // the members and tasks are those of an earlier generation

	members []Member
	owners  map[assignor.Task]Member
	copies  map[assignor.Task][]Member // that may be kept
}

// GroupOf reads what brokers say of a consumer group. While a group rebalances they say nothing of its members' tasks: it
// returns nil then.
func GroupOf(described kadm.DescribedGroup) *Group {
	g := &Group{owners: map[assignor.Task]Member{}, copies: map[assignor.Task][]Member{}}
	for _, m := range described.Members {
		joined, hasJoined := m.Join.AsConsumer()
		assigned, isAssigned := m.Assigned.AsConsumer()
		if !hasJoined || !isAssigned {
			continue
		}
		seen, err := assignor.Look(joined, assigned)
		if err != nil {
			continue // it is of another program, or of a version that nobody here understands: others answer
		}
		member := Member{seen.Instance, seen.Address}
		if !slices.Contains(g.members, member) {
			g.members = append(g.members, member)
		}
		for _, t := range seen.Tasks {
			g.owners[t] = member
		}
		for _, t := range seen.Copies {
			if !slices.Contains(g.copies[t], member) {
				g.copies[t] = append(g.copies[t], member)
			}
		}
	}
	if len(g.members) == 0 {
		return nil
	}
	return g
}

// Members lists the instances, each once.
func (g *Group) Members() []Member { return g.members }

// How often brokers are asked for the group, and how long they may take.
const (
	lookEvery = 100 * time.Millisecond
	lookFor   = 5 * time.Second
)

// A lookout keeps the newest Group. What it knows is advice: whoever is asked for a partition knows whether he has it.
type lookout struct {
	ask        func(context.Context) (*Group, error)
	generation func() int32 // of the group, as far as this instance knows
	every      time.Duration

	mu     sync.Mutex
	newest *Group
	look   *look // under way
}

// A look is one question to the brokers, for all who wait for it.
type look struct {
	done chan struct{}
	err  error
}

// since returns a group that the brokers were asked for after t.
func (l *lookout) since(ctx context.Context, t time.Time) (*Group, error) {
	for {
		l.mu.Lock()
		g := l.newest
		if g != nil && g.asked.After(t) {
			if g.generation != l.generation() {
				l.begin() // others may have the tasks; the next question will know
			}
			l.mu.Unlock()
			return g, nil
		}
		current := l.begin()
		l.mu.Unlock()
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

// begin returns the look that is under way, or a new one. The caller holds l.mu.
func (l *lookout) begin() *look {
	if l.look == nil {
		l.look = &look{done: make(chan struct{})}
		go l.run(l.look, l.newest)
	}
	return l.look
}

func (l *lookout) run(current *look, before *Group) {
	ctx, cancel := context.WithTimeout(context.Background(), lookFor)
	defer cancel()
	if before != nil {
		_ = sleep.For(ctx, l.every-time.Since(before.asked)) // it is shorter than the context's time
	}
	asked, generation := time.Now(), l.generation()
	said, err := l.ask(ctx)
	g := Group{asked: asked, generation: generation, rebalancing: said == nil}
	if said == nil {
		said = before // most tasks stay where they are
	}
	if said != nil {
		g.members, g.owners, g.copies = said.members, said.owners, said.copies
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		current.err = fmt.Errorf("the brokers do not say who runs which task: %w", err)
	} else {
		l.newest = &g
	}
	l.look = nil
	close(current.done)
}

var errNoOwner = errors.New("no instance is known to have it")
