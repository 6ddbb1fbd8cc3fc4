package engine

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/kafka/txn"
)

// aclCheckTimeout bounds the startup ACL check. A missing ACL that the check does not find causes an error on first
// use.
const aclCheckTimeout = 5 * time.Second

// checkACLs returns one error that lists all missing required ACLs, and logs a warning for each missing optional ACL.
func (e *Engine) checkACLs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, aclCheckTimeout)
	defer cancel()
	needed, optional, err := acl.Missing(ctx, e.client, e.aclResources())
	if err != nil {
		e.cfg.Log.Debug("could not verify all ACLs of the app", "error", err)
	}
	if len(needed) > 0 {
		return &acl.MissingError{Rights: needed}
	}
	for _, r := range optional {
		e.cfg.Log.Warn("an optional ACL is missing; continuing without it (grant it with kafka-acls.sh)",
			"right", acl.List([]acl.Right{r}), "without_it", r.Without)
	}
	return nil
}

// aclResources describes the Kafka resources that the app uses. The inventory topic is omitted because its ACLs are
// checked on use.
func (e *Engine) aclResources() *acl.App {
	p := e.cfg.Plan
	a := &acl.App{Name: p.App, ExactlyOnce: e.cfg.ExactlyOnce, Topics: map[string]acl.Use{}}
	for _, n := range p.Nodes {
		switch {
		case n.Pattern != nil: // its topics are not known yet
		case n.Kind == graph.Source, n.Kind == graph.Global:
			a.Topics[n.Topic] |= acl.Reads
		case n.Kind == graph.Sink && n.Topic != "": // dynamically routed topics are not known in advance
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
