package main

import (
	"context"
	"os"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/verify"
)

// verify compares offsets, outputs and state with the oracle. Differences are reported as violations; an error means
// that the comparison could not run.
func (g *harness) verify(ctx context.Context, r *verify.Reader, h *recovery) error {
	g.report.logf("verifying against %d records of input", h.records)
	g.report.checked("input", h.records)
	if err := g.checkOffsets(ctx, r, h); err != nil {
		g.report.violation("%v", err)
	}
	if err := g.checkOutputs(ctx, r, h.oracle); err != nil {
		return err
	}
	return g.audit(ctx, r, h)
}

// checkOffsets checks that the committed offsets equal the end offsets of the input.
func (g *harness) checkOffsets(ctx context.Context, r *verify.Reader, h *recovery) error {
	offsets, err := r.Offsets(ctx, g.app.Name)
	if err != nil {
		return err
	}
	ends, err := r.Admin().ListEndOffsets(ctx, g.app.inputs()...)
	if err != nil {
		return err
	}
	clock, _ := h.oracle.(job.Clock)
	ends.Each(func(end kadm.ListedOffset) {
		o := offsets[end.Topic][end.Partition]
		if o.Offset != end.Offset {
			g.report.violation("%s, partition %d: committed offset is %d, want %d", end.Topic, end.Partition, o.Offset, end.Offset)
		}
		if clock != nil && o.Meta.Partition != clock.Watermark(end.Partition) {
			g.report.violation("%s, partition %d: committed watermark is %d, want %d", end.Topic, end.Partition, o.Meta.Partition,
				clock.Watermark(end.Partition))
		}
	})
	return nil
}

// checkOutputs compares all output topics with the oracle.
func (g *harness) checkOutputs(ctx context.Context, r *verify.Reader, o job.Oracle) error {
	aborted := 0
	all := o.Checks(g.report.violation)
	for _, topic := range g.app.Outputs {
		if err := r.Settle(ctx, topic.Name); err != nil {
			return err
		}
		logs, err := r.Topic(ctx, topic.Name)
		if err != nil {
			return err
		}
		n := 0
		for _, l := range logs {
			aborted += l.Aborted
			for _, rec := range l.Records {
				n++
				if err := all[topic.Name].Add(rec); err != nil {
					g.report.violation("%v", err)
				}
			}
		}
		all[topic.Name].End()
		g.report.checked(topic.Name, int64(n))
	}
	g.report.aborted(aborted)
	if w, ok := o.(job.Witness); ok {
		g.report.witnessed(w.Witnessed())
	}
	return nil
}

// audit compares the changelogs with the oracle, then compares the last instance's state and the clones with the
// changelogs.
func (g *harness) audit(ctx context.Context, r *verify.Reader, h *recovery) error {
	a, err := verify.NewAudit(ctx, r, g.app.plan, g.app.Closes)
	if err != nil {
		return err
	}
	g.checkChangelogs(a, h.oracle)
	g.measureLags(a)
	if err := g.checkFinalState(a, h.last); err != nil {
		return err
	}
	for _, c := range g.audits {
		g.checkClone(a, c)
	}
	g.report.checked("states after kills", int64(len(g.audits)))
	return nil
}

// measureLags records the share of old rows that killed instances had written to Pebble.
func (g *harness) measureLags(a *verify.Audit) {
	var old, missed, offsets, offsetsMissed int64
	for _, l := range g.lags {
		rows, notWritten := l.rows(a.Logs[l.name][l.partition])
		old, missed = old+rows, missed+notWritten
		offsets, offsetsMissed = offsets+l.aged, offsetsMissed+max(l.aged-l.position, 0)
	}
	if old > 0 {
		g.report.logf("at the kills, Pebble lacked %d of %d old rows (%d of %d offsets)", missed, old, offsetsMissed, offsets)
		g.report.set(func(s *summary) { s.OldRows, s.OldShare = old, round(1-float64(missed)/float64(old)) })
	}
}

// checkChangelogs replays the changelogs and compares the rows with the oracle, if it models state stores.
func (g *harness) checkChangelogs(a *verify.Audit, o job.Oracle) {
	keeper, _ := o.(job.StateOracle)
	for _, s := range a.Stores {
		got := 0
		for p := range int32(len(a.Logs[s.Changelog])) {
			for key, row := range a.Rows(s, p) {
				if r, err := verify.DecodeRow(s.Kind, key, row); err == nil && r.Marker {
					continue // a marker only records when the key's last session closed
				}
				got++
				if keeper == nil {
					continue
				}
				if why := keeper.Row(s.Name, s.Kind, key, row); why != "" {
					g.report.violation("%s, partition %d: %s", s.Changelog, p, why)
				}
			}
		}
		if keeper != nil && got != keeper.Rows(s.Name) {
			g.report.violation("replaying %s yields %d rows, want %d", s.Changelog, got, keeper.Rows(s.Name))
		}
		g.report.checked(s.Changelog, int64(got))
		g.report.live(int64(got))
	}
}

// checkFinalState audits the state of a gracefully stopped instance, which must need no changelog replay.
func (g *harness) checkFinalState(a *verify.Audit, s *childapp.Instance) error {
	db, err := openState(s.Dir)
	if err != nil {
		return err
	}
	defer db.Close()
	found, err := a.Check(db)
	if err != nil {
		g.report.violation("the state of %s after its stop: %v", s.Name, err)
	}
	g.report.checked("rows in Pebble", int64(found.Rows))
	ranges, err := db.Ranges()
	if err != nil {
		return err
	}
	at := map[place]int64{}
	for _, r := range ranges {
		for _, s := range a.Stores {
			if s.Name == r.Store {
				at[place{s.Changelog, r.Partition}] = r.Position.Offset
			}
		}
	}
	for topic, logs := range a.Logs {
		for _, l := range logs {
			if n := len(l.Records); n > 0 && l.Records[n-1].Offset >= at[place{topic, l.Partition}] {
				g.report.violation("%s, partition %d: a graceful stop left the position at %d, short of offset %d",
					topic, l.Partition, at[place{topic, l.Partition}], l.Records[n-1].Offset)
			}
		}
	}
	return nil
}

// checkClone compares a killed instance's state with the changelogs as of the kill. No row may be uncommitted or older
// than the recorded position. Window, session and join stores are skipped because their old changelog records have been
// purged.
func (g *harness) checkClone(a *verify.Audit, c clone) {
	db, err := openState(c.dir)
	if err != nil {
		g.report.violation("cannot open the state of killed process %s: %v", c.process, err)
		return
	}
	defer os.RemoveAll(c.dir)
	defer db.Close()
	then := &verify.Audit{Fired: a.Fired, Logs: map[string][]verify.Log{}}
	for _, s := range a.Stores {
		if s.Kind != "key-value" && s.Kind != store.Processing {
			continue
		}
		then.Stores = append(then.Stores, s)
		for _, l := range a.Logs[s.Changelog] {
			end, _ := c.ends.Lookup(s.Changelog, l.Partition)
			l.End, l.Records = end.Offset, before(l.Records, end.Offset)
			then.Logs[s.Changelog] = append(then.Logs[s.Changelog], l)
		}
	}
	if _, err := then.Check(db); err != nil {
		g.report.violation("inconsistent state of killed process %s: %v", c.process, err)
	}
}

// before returns the records below an offset.
func before(records []*kgo.Record, end int64) []*kgo.Record {
	for n := len(records); n > 0; n-- {
		if records[n-1].Offset < end {
			return records[:n]
		}
	}
	return nil
}
