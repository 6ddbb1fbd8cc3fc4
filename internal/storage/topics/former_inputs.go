package topics

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// formerInputIDs describes the topics that the application has read and the topology does not, for Inventory.RecordFormerInputs.
func (k *Manager) formerInputIDs(ctx context.Context) func(topic string) (id string, exists bool) {
	ids, isGone, read := map[string]string{}, map[string]bool{}, inventory.InputsOf(k.Plan)
	for _, topic := range k.current.InputsEver() {
		if slices.Contains(read, topic) {
			continue
		}
		found, _ := k.Admin.ListTopics(ctx, topic) // one at a time, because a revoked ACL fails the whole request; the ID is then unknown
		ids[topic], isGone[topic] = idText(found[topic].ID), errors.Is(found[topic].Err, kerr.UnknownTopicOrPartition)
	}
	return func(topic string) (string, bool) { return ids[topic], !isGone[topic] }
}

// returning returns the inputs that an earlier release has read, and the deployed one does not. A recreated topic is a new input.
func (k *Manager) returning(has *inventory.Inventory) map[string]bool {
	returning := map[string]bool{}
	for topic := range k.added(has) {
		was, isFormer := has.FormerInputs[topic]
		is := idText(k.Catalog.ID(topic))
		returning[topic] = isFormer && (was == is || was == "" || is == "")
	}
	return returning
}

func idText(id kadm.TopicID) string {
	if id == (kadm.TopicID{}) {
		return ""
	}
	return id.String()
}
