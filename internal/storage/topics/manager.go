package topics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Manager creates and validates the topics of an application.
type Manager struct {
	Client      *kgo.Client
	Admin       *kadm.Client // wraps Client
	Catalog     *client.Catalog
	Plan        *graph.Plan
	Release     string            // see inventory.ReleaseOf; Prepare records it
	Replication int16             // -1 for the default of client.CreateDurableTopic
	Overrides   map[string]string // the user's topic configs, which CheckOverrides has accepted
	Captured    []string          // sources that the job creates itself, with one partition

	// These describe the instance that calls Prepare.
	Instance       string
	SessionTimeout time.Duration
	Revisions      Revisions // from its last start

	Log *slog.Logger
	// Inventory stores the descriptions of the internal topics. Fit checks a store's local state against its descriptor
	// and changelog topic ID.
	Inventory *inventory.Log
	Fit       func(store store.Descriptor, changelog [16]byte) error

	current         *inventory.Inventory
	resume          []checkpoint.Offset // see releasecheck.Comparison
	inventoryDenied bool                // the inventory is inaccessible, and a warning was logged
	warned          map[Problem]bool
	admission       admission
}

// Prepare waits for the user topics, validates existing internal topics and creates the missing ones.
func (k *Manager) Prepare(ctx context.Context) (*Layout, error) {
	if err := k.checkRequests(ctx); err != nil {
		return nil, err
	}
	names := k.userTopics()
	if err := k.awaitTopics(ctx, names); err != nil {
		return nil, err
	}
	for _, name := range names {
		if _, err := k.Catalog.Configs(name); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			k.warnOfUnknownConfigs(name, err)
		}
	}
	layout, err := k.establishedLayout(ctx)
	if err != nil {
		return nil, err
	}
	if errs := k.checkCompactedSinks(layout); errs != nil {
		return nil, errclass.Refused(errors.Join(errs...))
	}
	if err := k.keepRecords(ctx); err != nil {
		return nil, err
	}
	if err = k.prepareInternal(ctx, layout); err == nil {
		return layout, nil
	}
	// Another instance may have created the repartition topics meanwhile, for sources with fewer or more partitions. Its counts then hold.
	other, otherErr := k.establishedLayout(ctx)
	if otherErr != nil || slices.Equal(other.Tasks, layout.Tasks) {
		return nil, err
	}
	if err := k.prepareInternal(ctx, other); err != nil {
		return nil, err
	}
	return other, nil
}

// prepareInternal checks the topology against the existing state, and only then creates the missing internal topics.
func (k *Manager) prepareInternal(ctx context.Context, layout *Layout) error {
	verdict, facts, err := k.checkTopology(ctx, layout)
	if err != nil {
		return err
	}
	specs := k.internal(layout)
	missing, err := k.checkAll(ctx, specs)
	if err != nil {
		if k.Inventory != nil && !client.IsTransient(err) { // so that one round of fixes suffices
			err = errors.Join(err, k.ensureInventoryTopic(ctx, false))
		}
		return err
	}
	missingEdits, err := k.checkEditTopics(ctx, layout)
	if err != nil {
		return err
	}
	if err := k.ensureLateTopic(ctx); err != nil { // first, so that an administrator learns of all missing topics at once
		return err
	}
	if err := k.recordAndCreate(ctx, layout, verdict, facts, slices.Concat(missing, missingEdits)); err != nil {
		return err
	}
	for _, w := range specs {
		layout.Counts[w.name] = w.partitions
	}
	return k.commitWatermarks(ctx, layout, k.resume)
}

// recordAndCreate records topics in the inventory before it creates them, so that a crash cannot leave an untracked topic.
func (k *Manager) recordAndCreate(
	ctx context.Context, l *Layout, v releasecheck.Verdict, facts releasecheck.Facts, missing []topicSpec,
) error {
	undecided, err := k.mayBeRejected(ctx, v)
	switch {
	case err != nil:
	case undecided:
		err = k.reserveTopics(ctx, l, facts, missing)
	default:
		err = k.reconcileInventory(ctx, l, facts)
	}
	if err == nil {
		err = k.create(ctx, missing...)
	}
	if err != nil || len(missing) == 0 || undecided && len(l.LogIDs) == 0 {
		return err
	}
	if undecided {
		return k.reserveTopics(ctx, l, facts, missing) // for the IDs of logs
	}
	return k.reconcileInventory(ctx, l, facts) // for the IDs
}

// checkRequests warns about the optional requests that the brokers lack, and rejects overrides that only make sense without them.
func (k *Manager) checkRequests(ctx context.Context) error {
	missing, err := client.MissingRequests(ctx, k.Client)
	if err != nil {
		return err
	}
	for _, r := range missing {
		k.Catalog.WarnUnsupported(k.Log, r.Key)
	}
	return k.report(retentionOverrideProblems(k.Overrides, missing))
}

// checkAll validates the existing internal topics and returns the missing ones. The error covers all unusable topics.
func (k *Manager) checkAll(ctx context.Context, all []topicSpec) (missing []topicSpec, _ error) {
	var errs []error
	for _, w := range all {
		t, err := k.find(ctx, w.name)
		if err == nil && t != nil && w.grows() && t.Partitions < w.partitions {
			t, err = k.grow(ctx, w)
		}
		switch {
		case err != nil:
			return nil, err
		case t == nil:
			missing = append(missing, w)
		default:
			errs = append(errs, k.check(ctx, w, t))
		}
	}
	return missing, errors.Join(errs...)
}

// userTopics lists the topics that the topology names, also in error policies.
func (k *Manager) userTopics() []string {
	names := k.Plan.PolicyTopics()
	for _, n := range k.Plan.Nodes {
		if (n.Kind == graph.Source || n.Kind == graph.Sink || n.Kind == graph.Global) && n.Topic != "" && !n.ServesEdits() {
			names = append(names, n.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// grow adds partitions to a topic, tolerating a concurrent increase by another instance.
func (k *Manager) grow(ctx context.Context, w topicSpec) (*flow.Topic, error) {
	resp, err := k.Admin.UpdatePartitions(ctx, int(w.partitions), w.name)
	if err == nil {
		err = client.WithMessage(resp[w.name].Err, resp[w.name].ErrMessage)
	}
	failed := func() error {
		return fmt.Errorf("cannot increase internal topic %s to %d partitions, one per task: %w; an administrator can do so with: %s",
			w.name, w.partitions, err, w.growCommand())
	}
	if err != nil && !errors.Is(err, kerr.InvalidPartitions) {
		return nil, failed()
	}
	rejected := err != nil // by a limit of the cluster, or because another instance was first
	for began := time.Now(); ; {
		t, err := k.find(ctx, w.name)
		switch late := time.Since(began) > metadataTimeout; {
		case err != nil || t != nil && t.Partitions >= w.partitions || late && !rejected:
			return t, err
		case late:
			return nil, failed()
		}
		if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

func (k *Manager) find(ctx context.Context, name string) (*flow.Topic, error) {
	if err := k.Catalog.Load(ctx, name); err != nil {
		return nil, err
	}
	return k.Catalog.Known(name), nil
}
