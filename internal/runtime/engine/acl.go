package engine

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/kafka/txn"
)

// aclCheckTimeout bounds the startup ACL check. A missing ACL that the check does not find causes an error on first
// use.
const aclCheckTimeout = 5 * time.Second

// checkACLs returns one error that lists all missing required ACLs, and logs a warning for each missing optional ACL.
func checkACLs(ctx context.Context, cfg *Config, cl *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, aclCheckTimeout)
	defer cancel()
	needed, optional, err := acl.Missing(ctx, cl, aclResources(cfg))
	if err != nil {
		cfg.Log.Debug("could not verify all ACLs of the app", "error", err)
	}
	if len(needed) > 0 {
		return &acl.MissingError{Permissions: needed}
	}
	for _, r := range optional {
		cfg.Log.Warn("an optional ACL is missing; continuing without it (grant it with kafka-acls.sh)",
			"right", acl.List([]acl.Permission{r}), "without_it", r.Without)
	}
	return nil
}

// aclResources describes the Kafka resources that the app uses. The inventory topic is omitted because its ACLs are
// checked on use.
func aclResources(cfg *Config) *acl.App {
	p := cfg.Plan
	a := &acl.App{Name: p.App, ExactlyOnce: cfg.ExactlyOnce, Topics: map[string]acl.Use{}}
	for _, n := range p.Nodes {
		switch {
		case n.Pattern != nil: // its topics are not known yet
		case n.Kind == graph.Source, n.Kind == graph.Global:
			a.Topics[n.Topic] |= acl.Reads
		case n.Kind == graph.Sink && n.Topic != "": // dynamically routed topics are not known in advance
			a.Topics[n.Topic] |= acl.Writes
		}
		if n.Policy != nil && n.Policy.Action == flow.DeadLetter {
			a.Topics[n.Policy.Topic] |= acl.DeadLetters
		}
	}
	for _, topic := range internalTopics(cfg.Plan) {
		a.Topics[topic] |= acl.Internal
	}
	if cfg.ExactlyOnce {
		for i := range cfg.Workers {
			a.IDs = append(a.IDs, txn.ID(p.App, workerName(cfg.Instance, i)))
		}
	}
	return a
}
