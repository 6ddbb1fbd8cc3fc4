package assignor

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// cluster simulates instances that follow their assignments. Replicas become ready one generation later.
type cluster struct {
	tasks      []Task
	stateful   []int32
	members    []Member
	generation int32
	ready      map[string][]Task // by instance
	last       Assignment
}

// join adds an instance with a number of workers.
func (c *cluster) join(instance, zone string, workers, standbys int) {
	for w := range workers {
		c.members = append(c.members, Member{
			ID: fmt.Sprintf("%s.%d", instance, w), Instance: instance, Generation: -1, Copying: &ReplicaStatus{Zone: zone, Standbys: standbys},
		})
	}
}

// lose removes a crashed instance.
func (c *cluster) lose(instance string) {
	c.members = slices.DeleteFunc(c.members, func(m Member) bool { return m.Instance == instance })
	delete(c.ready, instance)
}

// rebalance makes the next plan, and has all members follow it.
func (c *cluster) rebalance() Assignment {
	c.generation++
	for i := range c.members {
		m := &c.members[i]
		m.Copying.Ready, m.Warm = nil, nil
		if i == 0 || c.members[i-1].Instance != m.Instance { // one worker reports for the instance
			m.Copying.Ready = c.ready[m.Instance]
			for _, t := range c.ready[m.Instance] {
				m.Warm = append(m.Warm, WarmTask{t, 1})
			}
		}
	}
	plan := Plan(c.generation, c.tasks, c.members, c.stateful...)
	follow(plan, c.generation, c.members)
	c.ready = map[string][]Task{}
	for _, m := range c.members {
		c.ready[m.Instance] = append(c.ready[m.Instance], plan.Shares[m.ID].Copies...)
	}
	c.last = plan
	return plan
}

// settle rebalances until nothing changes, and returns how many generations that took.
func (c *cluster) settle(t require.TestingT) int {
	for n := 1; ; n++ {
		before := c.last
		if plan := c.rebalance(); fmt.Sprint(plan) == fmt.Sprint(before) {
			return n
		}
		require.Less(t, n, 12, "the plan does not settle")
	}
}

// owners returns the instance that runs each task.
func (c *cluster) owners() map[Task]string {
	at := map[Task]string{}
	for _, m := range c.members {
		for _, task := range c.last.Shares[m.ID].Tasks {
			at[task] = m.Instance
		}
	}
	return at
}

// Instances join and crash at random.
func TestStatefulTasksMoveOnlyToReadyReplicas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &cluster{generation: 5, ready: map[string][]Task{}, stateful: []int32{0, 1}}
		for i := range rapid.IntRange(1, 24).Draw(t, "tasks") {
			c.tasks = append(c.tasks, Task{int32(rapid.IntRange(0, 2).Draw(t, "sub")), int32(i)})
		}
		standbys := rapid.IntRange(0, 2).Draw(t, "standbys")
		next := 0
		join := func() {
			zone := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "zone")
			c.join(fmt.Sprint("i", next), zone, rapid.IntRange(1, 3).Draw(t, "workers"), standbys)
			next++
		}
		for range rapid.IntRange(1, 4).Draw(t, "instances") {
			join()
		}
		c.settle(t)
		for range rapid.IntRange(1, 5).Draw(t, "changes") {
			checkSettled(t, c, standbys)
			before, ready := c.owners(), c.ready
			lost := ""
			if places := instances(c.members); len(places) > 1 && rapid.Bool().Draw(t, "dies") {
				lost = rapid.SampledFrom(places).Draw(t, "which")
				c.lose(lost)
			} else {
				join()
			}
			c.rebalance()
			for task, at := range c.owners() {
				switch was := before[task]; {
				case was != lost && slices.Contains(c.stateful, task.Sub):
					require.Equal(t, was, at, "%v moved before its state", task)
				case was == lost && standbys > 0 && slices.Contains(c.stateful, task.Sub):
					require.Contains(t, ready[at], task, "%v came to an instance without its state", task)
				}
			}
			c.settle(t)
		}
		checkSettled(t, c, standbys)
	})
}

func instances(members []Member) (list []string) {
	for _, m := range members {
		list = append(list, m.Instance)
	}
	return slices.Compact(list)
}

func checkSettled(t require.TestingT, c *cluster, standbys int) {
	require.NoError(t, checkBalanced(runners(c.last), c.members))
	require.Empty(t, c.last.Withheld)
	at, copies := c.owners(), map[Task][]string{}
	for _, m := range c.members {
		require.Empty(t, c.last.Shares[m.ID].Awaited)
		for _, task := range c.last.Shares[m.ID].Copies {
			require.NotEqual(t, at[task], m.Instance, "a standby of %v where it runs", task)
			copies[task] = append(copies[task], m.Instance)
		}
	}
	for _, task := range c.tasks {
		want := 0
		if slices.Contains(c.stateful, task.Sub) {
			want = min(standbys, len(instances(c.members))-1)
		}
		require.Len(t, copies[task], want, "standbys of %v", task)
	}
}

func TestStandbysUseOtherZones(t *testing.T) {
	c := &cluster{ready: map[string][]Task{}, stateful: []int32{0}}
	for i := range 12 {
		c.tasks = append(c.tasks, Task{0, int32(i)})
	}
	zones := map[string]string{"i0": "a", "i1": "a", "i2": "b", "i3": "b"}
	for _, instance := range []string{"i0", "i1", "i2", "i3"} {
		c.join(instance, zones[instance], 1, 1)
	}
	c.settle(t)
	at := c.owners()
	for _, m := range c.members {
		require.Len(t, c.last.Shares[m.ID].Copies, 3, "standbys are even")
		for _, task := range c.last.Shares[m.ID].Copies {
			require.NotEqual(t, zones[at[task]], zones[m.Instance], "%v has its standby in its own zone", task)
		}
	}
}

// Instances of older versions cannot host replicas.
func TestTasksMoveImmediatelyWithoutReplicaSupport(t *testing.T) {
	c := &cluster{ready: map[string][]Task{}, stateful: []int32{0}, tasks: []Task{{0, 0}, {0, 1}}}
	c.join("new", "", 1, 0)
	c.settle(t)
	c.members = append(c.members, Member{ID: "old", Instance: "old", Generation: -1})
	plan := Plan(c.generation+1, c.tasks, c.members, 0)
	require.Len(t, plan.Withheld, 1)
	require.Empty(t, plan.Shares["new"].Copies)
}

// TestManyInstances simulates 1,000 tasks on 100 instances: balance, stickiness, and how much moves when some come and go.
func TestManyInstances(t *testing.T) {
	c := &cluster{ready: map[string][]Task{}, stateful: []int32{0, 1}}
	for i := range 1000 {
		c.tasks = append(c.tasks, Task{int32(i % 2), int32(i / 2)})
	}
	for i := range 100 {
		c.join(fmt.Sprintf("i%02d", i), fmt.Sprint("zone ", i%3), 1, 1)
	}
	c.settle(t)
	checkSettled(t, c, 1)
	for _, change := range []struct {
		name string
		do   func()
		most int // tasks that run elsewhere in the end
	}{
		{"one dies", func() { c.lose("i07") }, 10},
		{"it comes back", func() { c.join("i07", "zone 1", 1, 1) }, 10},
		{"ten die", func() {
			for i := 20; i < 30; i++ {
				c.lose(fmt.Sprint("i", i))
			}
		}, 100},
		{"ten others come", func() {
			for i := range 10 {
				c.join(fmt.Sprint("j", i), fmt.Sprint("zone ", i%3), 1, 1)
			}
		}, 100},
	} {
		before := c.owners()
		change.do()
		rounds := c.settle(t)
		checkSettled(t, c, 1)
		moved := 0
		for task, at := range c.owners() {
			if before[task] != at {
				moved++
			}
		}
		t.Logf("%s: %d tasks moved, in %d generations", change.name, moved, rounds)
		require.LessOrEqual(t, moved, change.most+change.most/5, change.name)
	}
}
