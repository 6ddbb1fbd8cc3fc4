package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// target is the application that the savepoint replaces, as step 1 found it.
type target struct {
	cluster   string
	control   inventory.Control
	internal  map[string]kadm.TopicID // existing internal topics
	starts    map[string][]int64      // their log start offsets
	ends      map[string][]int64      // their high watermarks
	committed map[client.TopicPartition]kadm.Offset
}

// noTopicID is the ID of every topic on brokers without topic IDs.
var noTopicID = kadm.TopicID{}.String()

// sameCluster reports whether the savepoint was taken on the target's cluster.
func (r *restore) sameCluster() bool { return r.target.cluster == r.manifest.Cluster }

// isFork reports whether the savepoint is restored under another application ID.
func (r *restore) isFork() bool { return r.plan.App != r.manifest.App }

// isSavedTopic reports whether a topic is the very one that the savepoint describes, so that saved offsets apply to it.
func (r *restore) isSavedTopic(name string) bool {
	t, ok := r.manifest.Topic(name)
	is := r.topics.Catalog.ID(name).String()
	return ok && r.sameCluster() && r.topics.Catalog.Known(name) != nil && (t.ID == is || t.ID == noTopicID || is == noTopicID)
}

// resolveLayout expands patterns to the saved topics that they match, and derives the task counts from the present sources.
func (r *restore) resolveLayout(ctx context.Context) error {
	if err := r.retry(ctx, func() error { return r.plan.Prepare(ctx, !r.opts.Execute) }); err != nil {
		return err
	}
	var names []string
	for _, t := range r.manifest.Topics {
		if t.Role == "" {
			names = append(names, t.Name)
		}
	}
	required := externalTopics(r.plan)
	if err := r.retry(ctx, func() error { return r.topics.Catalog.Load(ctx, slices.Concat(names, required)...) }); err != nil {
		return err
	}
	var errs []error
	for _, name := range required {
		if r.topics.Catalog.Known(name) == nil {
			errs = append(errs, flow.NoTopic(name))
		}
	}
	if err := errors.Join(append(errs, r.expandPatterns())...); err != nil {
		return err
	}
	return r.retry(ctx, func() (err error) {
		r.layout, err = r.topics.RestoredLayout(ctx, r.manifest)
		return err
	})
}

// externalTopics lists the topics that a topology names and that must exist before it starts.
func externalTopics(p *graph.Plan) (names []string) {
	for _, n := range p.Nodes {
		if (n.Kind == graph.Source || n.Kind == graph.Sink || n.Kind == graph.Global) && n.Topic != "" && n.Pattern == nil &&
			!n.ServesEdits() {
			names = append(names, n.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// expandPatterns leaves out matching topics that the savepoint does not know. The application adds them when it starts.
func (r *restore) expandPatterns() error {
	matched, taken := map[int][]string{}, map[string]bool{}
	for _, n := range r.plan.Patterns() {
		for _, t := range r.manifest.Topics {
			if t.Source && !taken[t.Name] && n.Pattern.Matches(t.Name) && r.topics.Catalog.Known(t.Name) != nil {
				matched[n.ID], taken[t.Name] = append(matched[n.ID], t.Name), true
			}
		}
		if len(matched[n.ID]) == 0 {
			return fmt.Errorf("no source topic of the savepoint exists on this cluster and matches the pattern %q; create the topics first",
				n.Pattern.Text)
		}
	}
	if len(matched) == 0 {
		return nil
	}
	r.plan = r.plan.Expand(matched)
	r.plan.KeepPartitionCounts(func(topic string) int32 {
		t, _ := r.manifest.Topic(r.manifest.App + topic[len(r.plan.App):])
		return t.Partitions()
	})
	r.topics.Plan = r.plan
	return nil
}

// internalTopics lists the internal topics that the job needs.
func (r *restore) internalTopics() []string {
	return slices.Sorted(maps.Keys(inventory.Of(r.plan, r.layout.Tasks)))
}

func (r *restore) checkACLs(ctx context.Context) error {
	app := &acl.App{Name: r.plan.App, ExactlyOnce: true, IDs: []string{transactionalID(r.plan.App)}, Topics: map[string]acl.Use{}}
	for _, name := range append(r.internalTopics(), r.topics.Inventory.Topic) {
		app.Topics[name] = acl.Internal
	}
	for _, n := range r.plan.Nodes {
		if n.Kind == graph.Source {
			app.Topics[n.Topic] = acl.Reads
		}
	}
	for _, t := range r.formerSources() { // committing an offset needs Read on its topic
		if r.topics.Catalog.Known(t.Name) != nil && r.topics.Catalog.ID(t.Name).String() == t.ID {
			app.Topics[t.Name] = acl.Reads
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	needed, optional, err := acl.Missing(ctx, r.client, app)
	if err != nil {
		r.job.Log.Warn("cannot verify all ACLs that the restore needs", "error", err)
	}
	for _, p := range optional {
		if p.Operation == kmsg.ACLOperationDelete {
			needed = append(needed, p)
		}
	}
	if len(needed) > 0 {
		return &acl.MissingError{Permissions: needed}
	}
	return nil
}

func (r *restore) surveyTarget(ctx context.Context) (err error) {
	if r.target, err = r.survey(ctx); err != nil {
		return err
	}
	switch c := r.target.control; {
	case c.Restoring != nil:
		r.report.note("A restore of savepoint %s is unfinished. This one replaces it, and stops it if it is still running.",
			c.Restoring.Savepoint)
	case c.Restored != nil && c.Restored.Savepoint == r.manifest.ID && !r.opts.Again:
		r.report.refuse("savepoint %s has already been restored to this application, and that restore is complete; to rewind the "+
			"application to it once more, add --again", r.manifest.ID)
	}
	return nil
}

// survey reads the present state of the target.
func (r *restore) survey(ctx context.Context) (t target, err error) {
	err = r.retry(ctx, func() error {
		brokers, err := r.admin.BrokerMetadata(ctx)
		if err != nil {
			return fmt.Errorf("cannot read the cluster ID: %w", err)
		}
		t.cluster = brokers.Cluster
		if t.control, err = r.readControl(ctx); err != nil {
			return err
		}
		if t.internal, err = r.findInternalTopics(ctx); err != nil {
			return err
		}
		t.committed, err = r.committedOffsets(ctx)
		return err
	})
	if err != nil {
		return t, err
	}
	names := slices.Collect(maps.Keys(t.internal))
	if t.starts, err = r.listOffsets(ctx, r.admin.ListStartOffsets, names...); err == nil {
		t.ends, err = r.listOffsets(ctx, r.ends.ListEndOffsets, names...)
	}
	return t, err
}

func (r *restore) readControl(ctx context.Context) (inventory.Control, error) {
	log := r.topics.Inventory
	if err := r.topics.Catalog.Load(ctx, log.Topic); err != nil || r.topics.Catalog.Known(log.Topic) == nil {
		return inventory.Control{}, err
	}
	inv, _, _, err := log.Read(ctx)
	if inv == nil {
		return inventory.Control{}, err
	}
	return inv.Control, err
}

// findInternalTopics returns the existing topics that the job or the target's inventory names.
func (r *restore) findInternalTopics(ctx context.Context) (map[string]kadm.TopicID, error) {
	found, err := inventory.Find(ctx, r.admin, r.job.Client, r.plan.App, slices.Concat(r.internalTopics(), r.plan.EditTopics()))
	ids := map[string]kadm.TopicID{}
	if err != nil || len(found.Topics) == 0 {
		return ids, err
	}
	details, err := r.admin.ListTopics(ctx, found.Topics...)
	if err != nil {
		return nil, fmt.Errorf("cannot list the internal topics: %w", err)
	}
	for name, d := range details {
		if d.Err == nil {
			ids[name] = d.ID
		} else if !errors.Is(d.Err, kerr.UnknownTopicOrPartition) {
			return nil, fmt.Errorf("cannot describe topic %s: %w", name, d.Err)
		}
	}
	return ids, nil
}

// committedOffsets returns the group's offsets. Wrap ctx with kadm.RequireStable to wait for open transactions.
func (r *restore) committedOffsets(ctx context.Context) (map[client.TopicPartition]kadm.Offset, error) {
	fetched, err := r.admin.FetchOffsets(ctx, r.plan.App)
	if err = cmp.Or(err, fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("cannot read the offsets of consumer group %s: %w", r.plan.App, err)
	}
	all := map[client.TopicPartition]kadm.Offset{}
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			all[client.Partition(o.Topic, o.Partition)] = o.Offset
		}
	})
	return all, nil
}

// listOffsets returns the result of a ListOffsets call by topic and partition.
func (r *restore) listOffsets(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), names ...string,
) (map[string][]int64, error) {
	all := map[string][]int64{}
	if len(names) == 0 { // which would list all topics
		return all, nil
	}
	var listed kadm.ListedOffsets
	err := r.retry(ctx, func() (err error) {
		listed, err = list(ctx, names...)
		return cmp.Or(err, listed.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the offsets of topics %v: %w", names, err)
	}
	for _, name := range names {
		count := len(listed[name])
		if t := r.topics.Catalog.Known(name); t != nil {
			count = int(t.Partitions)
		}
		for p := range int32(count) {
			o, ok := listed.Lookup(name, p)
			if !ok {
				return nil, fmt.Errorf("the brokers list no offsets of topic %s, partition %d; try again", name, p)
			}
			all[name] = append(all[name], o.Offset)
		}
	}
	return all, nil
}

// checkStopped waits for the sessions of stopped instances to expire, so that the plan describes an application at rest.
func (r *restore) checkStopped(ctx context.Context) error {
	if r.opts.Execute {
		_, err := inspect.AwaitEmptyGroup(ctx, r.admin, r.plan.App, cmp.Or(r.opts.Wait, inspect.DefaultGroupWait), r.job.Progress)
		return err
	}
	err := r.requireEmptyGroup(ctx)
	if errors.Is(err, inspect.ErrRunning) {
		r.report.note("The application is running. Stop all instances before you add --execute.")
		return nil
	}
	return err
}

func (r *restore) requireEmptyGroup(ctx context.Context) error {
	_, err := inspect.AwaitEmptyGroup(ctx, r.admin, r.plan.App, 0, r.job.Progress)
	return err
}
