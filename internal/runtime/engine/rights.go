package engine

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/kafka/txn"
)

// rightsPatience bounds the questions for rights: what brokers do not answer now
// shows when it is needed.
const rightsPatience = 5 * time.Second

// checkRights returns which rights the app lacks that it cannot run without, all at
// once, and warns of the others.
func (e *Engine) checkRights(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rightsPatience)
	defer cancel()
	needed, useful, err := acl.Missing(ctx, e.client, e.asApp())
	if err != nil {
		e.cfg.Log.Debug("it could not be asked for all rights of the app", "error", err)
	}
	if len(needed) > 0 {
		return &acl.MissingError{Rights: needed}
	}
	for _, r := range useful {
		e.cfg.Log.Warn("the app lacks a right and runs without it; an administrator grants it with kafka-acls.sh",
			"right", acl.List([]acl.Right{r}), "without_it", r.Without)
	}
	return nil
}

// asApp is the app as its rights follow from it. The topic of its inventory is left
// out: whoever keeps that says what it lacks.
func (e *Engine) asApp() *acl.App {
	p := e.cfg.Plan
	a := &acl.App{Name: p.App, ExactlyOnce: e.cfg.ExactlyOnce, Topics: map[string]acl.Use{}}
	for _, n := range p.Nodes {
		switch {
		case n.Pattern != nil: // its topics are not known yet
		case n.Kind == graph.Source, n.Kind == graph.Global:
			a.Topics[n.Topic] |= acl.Reads
		case n.Kind == graph.Sink && n.Topic != "": // those of a route are known when records come
			a.Topics[n.Topic] |= acl.Writes
		}
		if n.Policy != nil && n.Policy.Action == flow.DeadLetter {
			a.Topics[n.Policy.Topic] |= acl.Letters
		}
	}
	for _, topic := range e.internalTopics() {
		a.Topics[topic] |= acl.Internal
	}
	if e.cfg.ExactlyOnce {
		for i := range e.cfg.Workers {
			a.IDs = append(a.IDs, txn.ID(p.App, workerName(e.cfg.Instance, i)))
		}
	}
	return a
}
