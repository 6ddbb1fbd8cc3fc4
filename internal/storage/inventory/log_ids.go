package inventory

import (
	"cmp"
	"slices"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kadm"
)

// PendingID is the value in LogIDs of a log that is about to be created.
const PendingID = ""

// NewLogID returns a random ID in the form of a topic ID.
func NewLogID() string { return kadm.TopicID(uuid.New()).String() }

// LogID returns the ID of a database sink's log, given its topic ID.
func (inv *Inventory) LogID(topic, topicID string) string {
	if inv == nil {
		return topicID
	}
	return cmp.Or(inv.LogIDs[topic], topicID)
}

// Lists reports whether a topic has an entry or is reserved.
func (inv *Inventory) Lists(topic string) bool {
	return inv != nil && (inv.Topics[topic].Role != "" || slices.Contains(inv.Reserved, topic))
}
