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

// Own are the internal topics of an app that exist.
type Own struct {
	Topics    []string
	Inventory string // that of its inventory, if there is one
	// Alike are others that are named like the app's, if it has no inventory: of a
	// former version of it, or of another app whose name begins the same.
	Alike []string
}

// Find returns the internal topics of an app: those that its topology names, and those
// that any version of it has made, as far as its inventory knows them. options are
// those of clients.
func Find(ctx context.Context, admin *kadm.Client, options []kgo.Opt, app string, named []string) (*Own, error) {
	log := &Log{Topic: TopicOf(app), Options: options}
	all, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	own := &Own{}
	known := slices.Clone(named)
	recorded := all.Has(log.Topic)
	if recorded {
		inv, _, _, err := log.Read(ctx)
		if recorded = !errors.Is(err, kerr.UnknownTopicOrPartition); recorded && err != nil { // the list may be a moment old
			return nil, err
		}
		known = append(known, inv.Names()...)
	}
	slices.Sort(known)
	if known = slices.Compact(known); len(known) > 0 {
		details, err := admin.ListTopics(ctx, known...) // those that may not be seen are not in the list of all
		if err != nil {
			return nil, fmt.Errorf("cannot list topics: %w", err)
		}
		for _, name := range known {
			switch d, ok := details[name]; {
			case !ok, errors.Is(d.Err, kerr.UnknownTopicOrPartition):
			case d.Err != nil: // it may be there, and not for us to see
				return nil, fmt.Errorf("cannot look for topic %s: %w", name, d.Err)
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
