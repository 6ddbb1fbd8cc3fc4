package backfill

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/store"
)

// A Run is a side run. Its methods belong to one goroutine.
type Run struct {
	job        *command.Job
	topics     *topics.Manager // of the application, with the plan of the new release
	comparison *releasecheck.Comparison
	selection  *graph.Selection
	slice      *graph.Plan
	layout     *topics.Layout       // of the slice
	merged     map[*graph.Node]bool // see mergedSources
	pacer      *pacer
	pasts      []*compactedPast
	record     inventory.SideRun
	hasRead    bool // this process has completed a round

	// Set by Start.
	dir      string
	instance command.SideRun
	progress progress
	cancel   context.CancelFunc
	ended    chan struct{}
	failure  error // of the instance; valid once ended is closed

	// Set by Start if sinks are corrected.
	corrections  []*sinkCorrection
	replacements []tableReplacement
	copies       *store.DB
}

// keyOf identifies what the side run of a comparison computes. It stays the same if only functions change, so that a side run can continue
// after one was fixed.
func keyOf(p *graph.Plan, c *releasecheck.Comparison) string {
	s := c.Backfill
	identity, entries := []any{s.Since.UnixMilli()}, inventory.Of(p, make([]int32, len(p.Subs)))
	for _, n := range s.Nodes(s.Runs) {
		if n.Named {
			entry := entries[p.ChangelogTopic(n)]
			if len(n.Reductions) > 0 { // only the comparison knows which of them apply
				entry.Signature = c.Next.Topics[p.ChangelogTopic(n)].Signature
			}
			identity = append(identity, n.Op.Name, n.Name, n.Backfill.Revision, s.Filled[n.ID], s.Copied[n.ID], s.Retimed[n.ID],
				entry, n.Types, c.Next.Topics[p.ChangelogTopic(n)].Partitions)
		}
		if s.UsesCurrentRows(n) || s.Corrects(n) {
			identity = append(identity, "option")
		}
		if n.Kind == graph.RepartitionSink && !s.Existing[n.ID] { // its partition count may follow that of a source
			identity = append(identity, n.Partitions, c.Next.Topics[p.RepartitionTopic(n)].Writers)
		}
	}
	text, _ := json.Marshal(identity) // plain data cannot fail
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// HasBegun reports whether the inventory records a side run for the backfill of a comparison.
func HasBegun(p *graph.Plan, c *releasecheck.Comparison) bool {
	return c.Backfill != nil && c.Next.SideRun != nil && c.Next.SideRun.Key == keyOf(p, c)
}

// newSideRunID returns an application ID that is new each time, because the offsets of a side run may outlive its topics.
func newSideRunID(app string) string { return app + "-fill-" + uuid.NewString()[:8] }

// sideRunSuffix matches what follows the application's ID in a transactional ID of a side run.
var sideRunSuffix = regexp.MustCompile(`^-fill-[0-9a-f]{8}\.`)

func isOfSideRun(app, transactionalID string) bool {
	suffix, hasPrefix := strings.CutPrefix(transactionalID, app)
	return hasPrefix && sideRunSuffix.MatchString(suffix)
}

// New plans the side run for a comparison that k has made.
func New(ctx context.Context, job *command.Job, k *topics.Manager, c *releasecheck.Comparison) (*Run, error) {
	whole, err := k.SourceLayout(ctx)
	if err != nil {
		return nil, err
	}
	r := &Run{job: job, topics: k, comparison: c, selection: c.Backfill}
	r.record = inventory.SideRun{App: newSideRunID(k.Plan.App), Key: keyOf(k.Plan, c), Read: time.Now().UTC()}
	if HasBegun(k.Plan, c) {
		r.record = *c.Next.SideRun
	}
	app := r.record.App
	r.slice = c.Backfill.Slice(app, whole.Of(k.Plan), rows.CopyReader)
	r.slice.Slice.Failures = &flow.Failures{Topic: app + "-failures-changelog"} // no topic pattern matches that suffix
	r.waiveOrderOfCurrentRows()
	r.slice.Slice.History = c.Next.History
	layout, err := (&topics.Manager{Client: k.Client, Admin: k.Admin, Catalog: k.Catalog, Plan: r.slice, Log: k.Log}).InitialLayout(ctx)
	if err != nil {
		return nil, err
	}
	r.layout = layout
	r.merged = r.mergedSources()
	r.pacer = newPacer(r.slice, layout, r.isOrdered(), r.merged)
	r.slice.Slice.Compacted, r.record.Databases = map[string]bool{}, nil
	for _, n := range r.slice.Nodes {
		if n.Kind == graph.Database && !n.HoldsTable() {
			r.record.Databases = append(r.record.Databases, n.Name)
		}
		switch {
		case n.Kind != graph.Source || !isCompacted(k, n.Topic):
		case r.isCopy(n) || r.selection.NeedsOnlyLatest(k.Plan.Nodes[n.ID]):
			r.slice.Slice.Compacted[n.Topic] = true
		default:
			r.pasts = append(r.pasts, &compactedPast{topics: k, selection: r.selection, source: k.Plan.Nodes[n.ID]})
		}
	}
	r.record.Topics = slices.Sorted(maps.Keys(inventory.Of(r.slice, layout.Tasks)))
	r.record.Topics = slices.Concat(r.record.Topics, []string{inventory.TopicOf(app)}, r.keyedTopics())
	return r, r.checkTombstones()
}

// keyedTopics lists the topics of the side run that its instance does not create.
func (r *Run) keyedTopics() []string {
	return append(slices.Sorted(maps.Values(r.slice.Slice.Staging)), r.slice.Slice.Failures.Topic)
}

// isOrdered reports whether the side run writes ordered topics.
func (r *Run) isOrdered() bool {
	return slices.ContainsFunc(r.slice.Nodes, func(n *graph.Node) bool { return n.Ordered })
}

// Record returns the entry for the application's inventory, which must be there before Start creates any topic.
func (r *Run) Record() *inventory.SideRun { return new(r.record) }

// Start starts or resumes the side run, with its files under dir. report receives its progress. Unless Start fails, the caller must call
// Stop.
func (r *Run) Start(ctx context.Context, dir string, report func(text string)) error {
	failures := r.slice.Slice.Failures
	if err := r.retry(ctx, func() error { return r.topics.CreateKeyed(ctx, failures.Topic, 0) }); err != nil {
		return err
	}
	for sink := range r.selection.Corrected() {
		if err := r.retry(ctx, func() error { return r.createStaging(ctx, r.slice.Slice.Staging[sink], sink) }); err != nil {
			return err
		}
	}
	for _, sink := range r.selection.ReplacedTables() {
		if err := r.retry(ctx, func() error { return r.topics.CreateKeyedFor(ctx, r.stagingOf(sink), sink) }); err != nil {
			return err
		}
	}
	r.dir, r.progress.report, r.ended = dir, report, make(chan struct{})
	r.comparison.Next.EnableReductions(r.topics.Plan)
	r.instance = r.job.NewSideRun(r.slice, r.job.FS, filepath.Join(dir, r.slice.App), r.pacer)
	var running context.Context
	running, r.cancel = context.WithCancel(ctx)
	go func() {
		defer close(r.ended)
		r.failure = r.instance.Run(running)
	}()
	// Once the tasks run, the last transactions of a predecessor have ended. No source is read before the first round.
	err := r.settle(ctx)
	if err == nil {
		err = r.eachFailure(ctx, func(rec *kgo.Record) { failures.Add(string(rec.Key)) })
	}
	if err == nil {
		err = r.startCorrections(ctx)
	}
	if err != nil {
		r.Stop()
	}
	return err
}

// Stop ends the instance of the side run, and keeps its state.
func (r *Run) Stop() {
	r.cancel()
	<-r.ended
	r.warnOfDisorder()
	if r.copies != nil {
		_ = r.copies.Close() // they are never read again
	}
}

// Discard deletes the topics and the group of a side run that is not running.
func Discard(ctx context.Context, k *topics.Manager, side *inventory.SideRun) error {
	details, err := k.Admin.ListTopics(ctx, side.Topics...)
	if err != nil {
		return fmt.Errorf("cannot list the topics of the side run %s (the temporary application that computes a backfill): %w",
			side.App, err)
	}
	ids := map[string]kadm.TopicID{}
	for name, d := range details {
		if d.Err == nil {
			ids[name] = d.ID
		}
	}
	_, _ = k.Admin.DeleteGroup(ctx, side.App) // otherwise its offsets expire
	return k.DeleteByID(ctx, ids)
}
