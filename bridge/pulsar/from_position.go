package pulsar

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/bridge/internal/partitioning"
	"github.com/weirstream/weir/stream"
)

const startAgain = "to copy all messages that the topic has now, use a new Config.ID and a new subscription"

// A position is stored in Kafka as JSON. Do not change its field names.
type position struct {
	Topic        string     `json:"topic"`
	Subscription string     `json:"subscription"`
	Partitions   []progress `json:"partitions"` // by number

	Partitioning partitioning.Scheme `json:"partitioning,omitempty"`
}

// A progress names the next message to copy from a partition.
type progress struct {
	Ledger int64 `json:"ledger"`
	Entry  int64 `json:"entry"`
	Index  int32 `json:"index,omitempty"`
	Pinned bool  `json:"pinned,omitempty"` // see [partition]
}

func progressAt(next messageID, pinned bool) progress {
	return progress{next.Ledger, next.Entry, next.Index, pinned}
}

func (p progress) next() messageID { return messageID{p.Ledger, p.Entry, p.Index} }

// firstKept returns the first entry that must stay unacknowledged.
func (p progress) firstKept() messageID {
	if p.Pinned && p.Index == 0 && p.Entry > 0 {
		return p.next().plusEntries(-1)
	}
	return p.next().plusEntries(0)
}

// decodePosition returns no partitions for the first start.
func decodePosition(stored []byte, topic, subscription string) (p position, _ error) {
	if stored == nil {
		return p, nil
	}
	err := json.Unmarshal(stored, &p)
	isNegative := func(p progress) bool { return min(p.Ledger, p.Entry, int64(p.Index)) < 0 }
	if err != nil || p.Topic != topic || p.Subscription != subscription || len(p.Partitions) == 0 ||
		slices.ContainsFunc(p.Partitions, isNegative) {
		return p, stream.Permanent(fmt.Errorf("the stored position, %.200q, is invalid or belongs to another source; %s", stored, startAgain))
	}
	return p, nil
}

func (p position) encode() []byte {
	text, _ := json.Marshal(p) // cannot fail for these types
	return text
}
