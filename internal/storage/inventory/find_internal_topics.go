package inventory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// InternalTopics lists the existing internal topics of an application.
type InternalTopics struct {
	Topics    []string
	Inventory string // name of the inventory topic, if it exists
	// Alike lists other topics named like internal topics, if there is no inventory. They may belong to an earlier
	// topology or to another application with the same name prefix.
	Alike []string
}

// Find returns the existing internal topics of an application: those in named and those recorded in its inventory.
// options are Kafka client options.
func Find(ctx context.Context, admin *kadm.Client, options []kgo.Opt, app string, named []string) (*InternalTopics, error) {
	log := &Log{Topic: TopicOf(app), Options: options}
	all, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	own := &InternalTopics{}
	known := slices.Clone(named)
	recorded := all.Has(log.Topic)
	if recorded {
		inv, _, _, err := log.Read(ctx)
		if recorded = !errors.Is(err, kerr.UnknownTopicOrPartition); recorded && err != nil { // the listing may be stale
			return nil, err
		}
		if inv != nil {
			known = slices.Concat(known, inv.Names(), inv.Edits, inv.Reserved)
		}
		if inv != nil && inv.SideRun != nil {
			known = append(known, inv.SideRun.Topics...)
		}
	}
	slices.Sort(known)
	if known = slices.Compact(known); len(known) > 0 {
		details, err := admin.ListTopics(ctx, known...) // the full listing silently omits unauthorized topics
		if err != nil {
			return nil, fmt.Errorf("cannot list topics: %w", err)
		}
		for _, name := range known {
			switch d, ok := details[name]; {
			case !ok, errors.Is(d.Err, kerr.UnknownTopicOrPartition):
			case d.Err != nil: // the topic may exist but be unauthorized
				return nil, fmt.Errorf("cannot describe topic %s: %w", name, d.Err)
			default:
				own.Topics = append(own.Topics, name)
			}
		}
	}
	if recorded {
		own.Inventory = log.Topic
		return own, nil
	}
	for _, name := range all.Names() {
		internal := strings.HasSuffix(name, "-"+Changelog) || strings.HasSuffix(name, "-"+Repartition)
		if internal && strings.HasPrefix(name, app+"-") && !slices.Contains(known, name) {
			own.Alike = append(own.Alike, name)
		}
	}
	return own, nil
}
