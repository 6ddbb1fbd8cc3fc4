package kafka

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/partitioning"
	"github.com/weirstream/weir/stream"
)

// A position is stored in the job's cluster as JSON. Do not change its field names.
type position struct {
	Topic      string   `json:"topic"`
	ID         string   `json:"id,omitempty"` // as Kafka's tools print it; empty if the brokers have no topic IDs
	Partitions []offset `json:"partitions"`   // by number; empty before the first start

	Partitioning partitioning.Scheme `json:"partitioning,omitempty"`
}

type offset struct {
	Offset int64 `json:"offset"` // the next one to read
	Epoch  int32 `json:"epoch"`  // the leader epoch of the record before it, or noEpoch
}

// UnmarshalJSON lets a position that an operator has written omit the epoch.
func (o *offset) UnmarshalJSON(text []byte) error {
	type fields offset
	o.Epoch = noEpoch
	return json.Unmarshal(text, (*fields)(o))
}

const (
	noEpoch    = -1
	startAgain = "to copy all records that the topic has now, use a new Config.ID"
)

func decodePosition(stored []byte, topic string) (p position, _ error) {
	if stored == nil {
		return position{Topic: topic}, nil
	}
	err := json.Unmarshal(stored, &p)
	isNegative := func(o offset) bool { return o.Offset < 0 }
	if err != nil || p.Topic != topic || len(p.Partitions) == 0 || slices.ContainsFunc(p.Partitions, isNegative) {
		return p, stream.Permanent(fmt.Errorf("the stored position, %.200q, is invalid or belongs to another source; %s", stored, startAgain))
	}
	return p, nil
}

func (p position) encode() []byte {
	text, _ := json.Marshal(p) // cannot fail for these types
	return text
}

func (p position) clone() position {
	p.Partitions = slices.Clone(p.Partitions)
	return p
}

// logs describes the partitions of a topic.
type logs struct {
	id           kadm.TopicID
	starts, ends []int64 // by partition
}

func readLogs(ctx context.Context, cl *kgo.Client, topic string) (l logs, _ error) {
	detail, err := describe(ctx, cl, topic)
	if err != nil {
		return l, err
	}
	list := func(request func(context.Context, ...string) (kadm.ListedOffsets, error)) (offsets []int64, _ error) {
		listed, err := request(ctx, topic)
		if err = errors.Join(err, listed.Error()); err != nil {
			return nil, classify(fmt.Errorf("cannot list its offsets: %w", err))
		}
		for p := range int32(len(detail.Partitions)) {
			o, ok := listed.Lookup(topic, p)
			if !ok {
				return nil, fmt.Errorf("the brokers list no offset for partition %d", p)
			}
			offsets = append(offsets, o.Offset)
		}
		return offsets, nil
	}
	l.id = detail.ID
	if l.starts, err = list(kadm.NewClient(cl).ListStartOffsets); err == nil {
		l.ends, err = list(kadm.NewClient(cl).ListEndOffsets)
	}
	return l, err
}

// checkID returns a permanent error if id is that of another topic. Brokers without topic IDs report zero, until they are upgraded.
func (p *position) checkID(id kadm.TopicID) error {
	if id == (kadm.TopicID{}) {
		return nil
	}
	if text := base64.RawURLEncoding.EncodeToString(id[:]); p.ID == "" {
		p.ID = text
	} else if p.ID != text {
		return stream.Permanent(fmt.Errorf("the topic was recreated, or this is another cluster: its ID is %s, but the position belongs to "+
			"%s; %s", text, p.ID, startAgain))
	}
	return nil
}

// resume returns an error unless reading can continue at p, and adds new partitions to it. A log that was truncated and has grown
// again passes; the client detects that by the leader epoch.
func (p *position) resume(l logs, skipGaps bool, log *slog.Logger) error {
	if err := p.checkID(l.id); err != nil {
		return err
	}
	if len(l.starts) < len(p.Partitions) { // transient, because a broker may have outdated metadata
		return fmt.Errorf("the topic has %d partitions, but the position has %d, so it had more when it was last copied; "+
			"if the topic was recreated, %s", len(l.starts), len(p.Partitions),
			startAgain)
	}
	isFirstStart := len(p.Partitions) == 0
	for i, start := range l.starts {
		if i == len(p.Partitions) {
			p.Partitions = append(p.Partitions, offset{0, noEpoch})
		}
		switch at := &p.Partitions[i]; {
		case at.Offset > l.ends[i]:
			return truncatedError(int32(i), at.Offset, fmt.Sprintf("it ends at offset %d", l.ends[i]))
		case at.Offset > start:
		case at.Offset == start || isFirstStart:
			at.Offset = start
		case skipGaps:
			log.Warn("records were deleted from the other cluster before they were copied; the copy continues without them, "+
				"because the option SkipGaps is set",
				"topic", p.Topic, "partition", i, "from_offset", at.Offset, "to_offset", start-1)
			*at = offset{start, noEpoch}
		default:
			return stream.Permanent(fmt.Errorf("offsets %d to %d of partition %d were deleted before they were copied; to continue without "+
				"them, use the option SkipGaps", at.Offset, start-1, i))
		}
	}
	return nil
}

func truncatedError(partition int32, next int64, evidence string) error {
	return stream.Permanent(fmt.Errorf("partition %d has lost records that were already copied, as after an unclean leader election: "+
		"it was read up to offset %d, but %s; %s", partition, next-1, evidence, startAgain))
}
