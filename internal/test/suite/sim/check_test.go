package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/verify"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
)

// check compares outputs, committed offsets and state with the expected results.
func (w *world) check() error {
	ctx := context.Background()
	r, err := verify.NewReader(kgo.SeedBrokers(w.broker.ListenAddrs()...), kgo.Dialer(w.net.DialContext))
	if err != nil {
		return err
	}
	defer r.Close()
	got := map[string]oracle.History{}
	for name := range w.job.sinks {
		if got[name], _, err = r.History(ctx, name); err != nil {
			return err
		}
	}
	return errors.Join(w.job.check(got), w.consumed(ctx, r), w.audit(ctx, r))
}

// consumed checks that every source partition is committed up to its end offset.
func (w *world) consumed(ctx context.Context, r *verify.Reader) error {
	offsets, err := r.Offsets(ctx, "job")
	if err != nil {
		return err
	}
	var errs []error
	for topic := range w.job.sources {
		ends, err := r.Admin().ListEndOffsets(ctx, topic)
		if err != nil {
			return err
		}
		for p, e := range ends[topic] {
			if o, ok := offsets[topic][p]; !ok || o.Offset != e.Offset {
				errs = append(errs, fmt.Errorf("%s, partition %d: committed offset is %d, end offset is %d", topic, p, o.Offset, e.Offset))
			}
		}
	}
	return errors.Join(errs...)
}

// audit compares all saved disks with the changelogs.
func (w *world) audit(ctx context.Context, r *verify.Reader) error {
	plan, err := hooks.PlanOf(w.job.top(), "")
	if err != nil {
		return err
	}
	a, err := verify.NewAudit(ctx, r, plan, w.job.closes)
	if err != nil {
		return err
	}
	// Join rows expire without tombstones, at a time that depends on their side.
	a.Stores = slices.DeleteFunc(a.Stores, func(s verify.Store) bool { return s.Kind == store.JoinKind })
	if w.job.unaudited != nil {
		a.Stores = slices.DeleteFunc(a.Stores, w.job.unaudited)
	}
	var errs []error
	for _, left := range w.disks {
		db, err := store.Open(store.Options{Dir: "state", FS: left.disk, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
		if err != nil {
			return err
		}
		if _, err := a.Check(db); err != nil {
			errs = append(errs, fmt.Errorf("state on the disk of process %s: %w", left.process, err))
		}
		if err := db.Close(); err != nil {
			return err
		}
	}
	return errors.Join(errs...)
}
