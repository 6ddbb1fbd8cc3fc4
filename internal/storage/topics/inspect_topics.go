package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// Inspect returns all problems that Prepare would find with the topics of the plan, whose patterns must be expanded. It changes
// nothing and does not wait for missing topics. If the inspection cannot finish, it returns the problems so far and an error.
func (k *Manager) Inspect(ctx context.Context) ([]Problem, error) {
	problems, layout, err := k.inspectLayout(ctx)
	if layout == nil {
		return problems, err
	}
	found, err := k.inspectTopology(ctx, layout)
	return append(problems, found...), err
}

// InspectTopics is Inspect without the problems that Compare finds.
func (k *Manager) InspectTopics(ctx context.Context) ([]Problem, error) {
	problems, _, err := k.inspectLayout(ctx)
	return problems, err
}

// inspectLayout judges each topic by itself. The layout is nil after an error, or if the partition counts are unknown.
func (k *Manager) inspectLayout(ctx context.Context) (problems []Problem, _ *Layout, _ error) {
	missing, err := client.MissingRequests(ctx, k.Client)
	if err != nil {
		return nil, nil, err
	}
	problems = retentionOverrideProblems(k.Overrides, missing)
	names := k.userTopics()
	if err := k.Catalog.Load(ctx, names...); err != nil {
		return problems, nil, err
	}
	for _, name := range names {
		if k.Catalog.Known(name) == nil {
			problems = append(problems, Problem{Topic: name, Kind: MissingTopic,
				Text: fmt.Sprintf("topic %s does not exist, or the application may not describe it", name),
				Fix:  "create it; Weir creates only its own internal topics"})
		}
	}
	count, err := k.establishedCounts(ctx)
	if err != nil {
		return problems, nil, err
	}
	layout, err := runningLayout(k.Plan, count)
	sourceIsMissing := slices.ContainsFunc(k.Plan.Nodes, func(n *graph.Node) bool {
		return n.Kind == graph.Source && !n.ServesEdits() && k.Catalog.Known(n.Topic) == nil
	})
	if !sourceIsMissing { // otherwise the errors are mere consequences
		problems = append(problems, problemsOf(Partitioning, "", errors.Join(append(k.checkCompactedSinks(layout), err)...))...)
	}
	countsAreKnown := err == nil && !sourceIsMissing
	for _, w := range k.internal(layout) {
		found, err := k.inspectTopic(ctx, w, countsAreKnown)
		if problems = append(problems, found...); err != nil {
			return problems, nil, err
		}
	}
	problems = append(problems, k.inspectLateTopic(ctx)...)
	found, err := k.checkLastingTopics(ctx, true)
	if problems = append(problems, found...); err != nil {
		return problems, nil, err
	}
	found, err = k.inspectInventory(ctx)
	if problems = append(problems, found...); err != nil || !countsAreKnown {
		return problems, nil, err
	}
	return problems, layout, nil
}

// inspectTopic judges an internal topic, or if it is missing, makes a dry run of its creation.
func (k *Manager) inspectTopic(ctx context.Context, w topicSpec, countIsKnown bool) (problems []Problem, _ error) {
	t, err := k.find(ctx, w.name)
	switch {
	case err != nil:
		return nil, err
	case t == nil && !countIsKnown:
		return nil, nil
	case t == nil:
		_, _, err := k.validateRequired(ctx, w)
		if client.Permanent(err) {
			return []Problem{k.creationProblem(w, err)}, nil
		}
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return nil, fmt.Errorf("cannot check whether internal topic %s can be created: %w", w.name, err)
		}
		return nil, nil
	case !countIsKnown:
	case w.grows() && t.Partitions < w.partitions:
		problems = append(problems, Problem{Topic: w.name, Kind: Partitioning, Warning: true,
			Text: fmt.Sprintf("internal topic %s has %d partitions, and the next start increases it to %d", w.name, t.Partitions, w.partitions),
			Fix:  "if the application lacks the Alter ACL, run: " + w.growCommand()})
	default:
		problems = k.partitionProblems(w, t.Partitions)
	}
	has, err := k.configsOf(ctx, w.name)
	if cannotDescribe(err) {
		return append(problems, Problem{Topic: w.name, Kind: Config, Warning: true,
			Text: fmt.Sprintf("cannot read the configuration of internal topic %s: %v", w.name, err),
			Fix:  "verify with the service's own tools that it matches: " + k.createCommand(w, k.Replication, w.required(w.policy()))}), nil
	}
	if err != nil {
		return problems, fmt.Errorf("cannot read the configuration of internal topic %s: %w", w.name, err)
	}
	return append(problems, w.configProblems(has)...), nil
}

// inspectInventory judges the inventory topic.
func (k *Manager) inspectInventory(ctx context.Context) ([]Problem, error) {
	if k.Inventory == nil {
		return nil, nil
	}
	if problems := k.reservedNameProblems(); len(problems) > 0 {
		return problems, nil
	}
	w := k.inventorySpec()
	t, err := k.find(ctx, w.name)
	if err != nil {
		return nil, err
	}
	if t != nil {
		w.partitions = t.Partitions
	} else if _, _, err := k.validateRequired(ctx, w); denied(err) {
		p := k.creationProblem(w, err)
		p.Warning, p.Text = true, p.Text+"; without it, "+withoutInventory
		return []Problem{p}, nil
	}
	return k.inspectTopic(ctx, w, true)
}

// inspectTopology judges the topology against the application's state, as startup does.
func (k *Manager) inspectTopology(ctx context.Context, l *Layout) (problems []Problem, _ error) {
	if k.Inventory == nil || len(k.reservedNameProblems()) > 0 {
		return nil, nil
	}
	has, err := k.ReadInventory(ctx)
	if denied(err) {
		problems = append(problems, Problem{Topic: k.Inventory.Topic, Kind: Inventory, Warning: true, Text: err.Error(),
			Fix: "grant Read and Write on the topic"})
	} else if err != nil {
		return nil, err
	}
	if has == nil { // a request for the offsets would make a new cluster create its offsets topic
		groups, _ := k.Admin.ListGroups(ctx) // other checks report brokers that do not respond
		if _, hasRun := groups[k.Plan.App]; !hasRun {
			return problems, nil
		}
	}
	c, _, err := k.decide(ctx, l, has, false)
	if err == nil && c.Verdict != releasecheck.Refused {
		err = k.CheckInputs(ctx, l, c)
	}
	if err != nil {
		return problems, err
	}
	for _, p := range c.Obstacles() {
		problems = append(problems, Problem{Topic: k.Inventory.Topic, Kind: Inventory, Text: p.Cause, Fix: p.Advice()})
	}
	return problems, nil
}

// problemsOf converts joined errors to one problem each.
func problemsOf(kind Kind, topic string, err error) (problems []Problem) {
	for _, one := range errclass.Split(err) {
		p := remedy.ProblemOf(one)
		problems = append(problems, Problem{Topic: topic, Kind: kind, Text: p.Cause, Fix: p.Advice()})
	}
	return problems
}
