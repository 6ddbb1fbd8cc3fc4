package restore

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sink/database"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// A savedLog is the log of a database sink in the savepoint. A database keeps its position by topic ID, so it would apply a copy
// of the log a second time. The restore applies the saved records under their old identity instead, and the new log starts empty.
type savedLog struct {
	node   *graph.Node
	topic  savepoint.Topic
	replay bool // the operator accepts that the database has results from after the savepoint
}

const replayText = "those results will be written again: upserts converge, but inserts and additive batches count twice"

// planDatabases decides from Kafka offsets alone. Reading the position in a database needs a claim, which would fence a running instance.
func (r *restore) planDatabases(ctx context.Context) error {
	tables := database.ViewCheck{Plan: r.plan, Log: r.job.Log}
	if r.manifest.Handover != nil {
		if err := tables.Await(ctx); err != nil {
			return err
		}
	}
	known := map[string]bool{}
	for _, c := range r.comparison.Changes {
		if c.Role != inventory.DatabaseLog || c.Node == nil {
			continue
		}
		n, flag := c.Node, "--replay-into "+c.Node.Name
		replay := slices.ContainsFunc(r.opts.ReplayInto, n.HasName)
		known[n.Name], known[n.Declared()] = true, true
		saved, isSaved := r.manifest.Topic(c.Stored)
		switch {
		case isSaved && r.isFork():
			r.report.require(replay, flag, "database sink %s must write to tables of its own, because application %s writes the same "+
				"results; they will receive only what follows the savepoint", n.Name, r.manifest.App)
			continue
		case r.manifest.Handover == nil && r.mayHaveWritten(c.Topic, saved):
			r.report.require(replay, flag, "database sink %s may have received results since the savepoint; %s", n.Name, replayText)
		}
		if !isSaved || r.isDropped(c) {
			continue
		}
		r.logs = append(r.logs, savedLog{node: n, topic: saved, replay: replay})
		r.report.note("Database sink %s: saved records that the database lacks will be written. That fences any instance of %s that "+
			"still writes to this database.", n.Name, r.manifest.App)
		if r.waitsFor(n) {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, requestTimeout)
		err := tables.Table(bounded, n)
		if cancel(); err != nil {
			r.report.refuse("the database of sink %s is not ready: %v", n.Name, err)
		}
	}
	for _, n := range r.plan.Callers() {
		known[n.Name], known[n.Declared()] = true, true
	}
	for _, name := range r.opts.ReplayInto {
		if !known[name] {
			r.report.refuse("--replay-into %s: the job has no database sink of that name, and no external call or saga of that name either",
				name)
		}
	}
	return nil
}

// mayHaveWritten reports whether a database sink may have received results that the savepoint does not cover. saved is the zero
// value if the savepoint lacks the sink.
func (r *restore) mayHaveWritten(log string, saved savepoint.Topic) bool {
	id, exists := r.target.internal[log]
	end, control := sum(r.target.ends[log]), r.target.control
	switch mark := control.Restoring; {
	case exists && id.String() == saved.ID:
		return end > sum(saved.Ends)
	case end > 0:
		return true
	case saved.Name == "":
		return false
	case mark != nil: // an unfinished restore has already been through this check, and its safety savepoint is the latest state
		return mark.Savepoint != r.manifest.ID && mark.Backup != savepoint.Absolute(r.saved.Location)
	case control.Restored != nil: // logs between the saved one and the present one are gone
		return control.Restored.Savepoint != r.manifest.ID
	}
	return exists || r.sameCluster()
}

func (r *restore) savedLogs(n *graph.Node, id string) *database.SavedLogs {
	// The restore does not compute the saved rows again, so their dead letters belong to its own epoch.
	history := r.manifest.Inventory.History.With(flow.Epoch{ID: r.epochID()}, nil)
	return &database.SavedLogs{Plan: r.plan, Node: n, ID: id, Catalog: r.topics.Catalog, Producer: r.client, History: history}
}

// waitsFor reports whether the restore is part of a deployment, and must wait while the database of a sink is unavailable.
func (r *restore) waitsFor(sink *graph.Node) bool {
	return r.manifest.Handover != nil && sink.Database.IsView()
}

// writeTo calls write, and repeats it after an outage if the restore waitsFor the sink.
func (r *restore) writeTo(ctx context.Context, sink *graph.Node, write func() error) error {
	if !r.waitsFor(sink) {
		return write()
	}
	return database.RetryOutages(ctx, r.job.Log, sink, func() error {
		if err := r.checkMark(ctx); err != nil { // a claim would fence a later restore
			return err
		}
		return write()
	})
}

// settleDatabases is the second half of step 4. It can be repeated.
func (r *restore) settleDatabases(ctx context.Context) error {
	for _, l := range r.logs {
		id := r.manifest.Inventory.LogID(l.topic.Name, l.topic.ID)
		partitions := r.savedLogs(l.node, id)
		for _, f := range r.manifest.FilesOf(l.topic.Name) {
			if err := r.writeTo(ctx, l.node, func() error { return r.settleLog(ctx, l, partitions, f) }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *restore) settleLog(ctx context.Context, l savedLog, partitions *database.SavedLogs, f savepoint.File) error {
	name := l.node.Name
	log, err := partitions.Claim(ctx, f)
	switch {
	case err != nil:
		return err
	case r.replacementOf(l.node) != nil: // the claim has fenced the writers, and their rows are obsolete
		return nil
	case log.Position()+1 < f.From:
		return fmt.Errorf("the database of sink %s lacks records that the savepoint does not have either: it has applied partition "+
			"%d of the sink's log topic up to offset %d, but the saved records start at %d"+remedy.List(
			"restore a newer backup of the database",
			"to continue without the missing records, add --drop %s, which keeps the sink, but skips all its saved records too",
		), name, f.Partition, log.Position(), f.From, name)
	case log.Position() >= l.topic.Ends[f.Partition] && !l.replay:
		return fmt.Errorf("the database of sink %s has results from after the savepoint; %s; to accept that, add --replay-into %s",
			name, replayText, name)
	}
	err = r.saved.Read(ctx, f, func(rec savepoint.Record) error {
		if rec.Offset <= log.Position() {
			return nil
		}
		kept := kafkaRecord(rec)
		kept.Topic, kept.Partition = f.Topic, f.Partition
		return log.Add(ctx, kept)
	})
	if err != nil {
		return err
	}
	return log.Flush(ctx)
}

// kafkaRecord returns a deep copy of a saved record.
func kafkaRecord(rec savepoint.Record) *kgo.Record {
	kept := &kgo.Record{Offset: rec.Offset, Key: bytes.Clone(rec.Key), Value: bytes.Clone(rec.Value), Timestamp: time.UnixMilli(rec.Timestamp)}
	for _, h := range rec.Headers {
		kept.Headers = append(kept.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	return kept
}
