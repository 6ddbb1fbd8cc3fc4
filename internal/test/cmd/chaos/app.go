package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/internal/test/cmd/chaos/orders"
	"github.com/weirstream/weir/internal/test/cmd/chaos/relational"
	"github.com/weirstream/weir/internal/test/cmd/chaos/sensors"
	"github.com/weirstream/weir/internal/test/cmd/chaos/smoke"
	"github.com/weirstream/weir/internal/test/cmd/chaos/views"
	"github.com/weirstream/weir/internal/test/cmd/chaos/wallets"
	"github.com/weirstream/weir/internal/test/kit/verify"
)

// jobs holds the available chaos jobs by name.
var jobs = map[string]job.Job{
	views.Job.Name: views.Job, smoke.Job.Name: smoke.Job, smoke.Slow.Name: smoke.Slow, relational.Job.Name: relational.Job,
	wallets.Job.Name: wallets.Job, sensors.Job.Name: sensors.Job, sensors.AsOf.Name: sensors.AsOf, orders.Job.Name: orders.Job,
}

// workers is the number of workers per instance.
const workers = 2

// An app is a job together with the plan, stores and topics derived from its topology.
type app struct {
	job.Job
	plan     *graph.Plan
	stores   []verify.Store
	internal []string // its repartition topics
}

func newApp(name string) (*app, error) {
	j, ok := jobs[name]
	if !ok {
		return nil, fmt.Errorf("unknown job %q; available jobs: %s", name, strings.Join(slices.Sorted(maps.Keys(jobs)), ", "))
	}
	plan, err := hooks.PlanOf(j.Topology(), "")
	if err != nil {
		return nil, err
	}
	a := &app{Job: j, plan: plan, stores: verify.Stores(plan, j.Closes)}
	for _, sub := range plan.Subs {
		for _, n := range sub.Sources {
			topic := plan.TopicOf(n)
			if !slices.ContainsFunc(j.Inputs, func(t job.Topic) bool { return t.Name == topic }) {
				a.internal = append(a.internal, topic)
			}
		}
	}
	return a, nil
}

// inputs are the names of the topics that the application reads.
func (a *app) inputs() (names []string) {
	for _, t := range a.Inputs {
		names = append(names, t.Name)
	}
	return names
}

// changelogs returns the names of the changelog topics.
func (a *app) changelogs() (names []string) {
	for _, s := range a.stores {
		names = append(names, s.Changelog)
	}
	return names
}
