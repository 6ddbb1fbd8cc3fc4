package ingest

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// A Mark divides the records of a topic into earlier and later ones. Sources store its JSON form in their positions.
type Mark struct {
	TopicID string  `json:"id"`
	Offsets []int64 `json:"offsets"` // of the first later record, by partition
}

// Records reads committed records, in offset order per partition. Unlike its Host, it may be used later, and on another goroutine.
type Records func(context.Context) iter.Seq2[*kgo.Record, error]

// ErrMarkLost means that the offsets of a Mark no longer refer to the same records.
var ErrMarkLost = errors.New("the topic was created again, or has lost records")

var errNoHost = errors.New("the source is not run by stream.Ingest, so it cannot read its topics")

func (noHost) Mark(context.Context, string) (Mark, error) { return Mark{}, errNoHost }

func (noHost) History(context.Context, string, Mark) (before, after Records, err error) {
	return nil, nil, errNoHost
}

func (h sessionHost) Mark(ctx context.Context, topic string) (Mark, error) {
	id, bounds, err := h.bounds(ctx, topic)
	mark := Mark{TopicID: id, Offsets: make([]int64, len(bounds))}
	for i := range mark.Offsets {
		mark.Offsets[i] = bounds[client.Partition(topic, int32(i))].To
	}
	return mark, err
}

func (h sessionHost) History(ctx context.Context, topic string, mark Mark) (before, after Records, err error) {
	id, bounds, err := h.bounds(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	if id != mark.TopicID {
		return nil, nil, ErrMarkLost
	}
	earlier, later := topicio.Ranges{}, topicio.Ranges{}
	for p, log := range bounds {
		var at int64 // a partition that was added since has only later records
		if int(p.Partition) < len(mark.Offsets) {
			at = mark.Offsets[p.Partition]
		}
		if at > log.To {
			return nil, nil, ErrMarkLost
		}
		earlier[p], later[p] = topicio.Range{From: log.From, To: at}, topicio.Range{From: max(at, log.From), To: log.To}
	}
	options := h.kafka.cfg.clientOptions()
	read := func(ranges topicio.Ranges) Records {
		return func(ctx context.Context) iter.Seq2[*kgo.Record, error] { return topicio.Scan(ctx, options, ranges) }
	}
	return read(earlier), read(later), nil
}

// bounds waits only briefly for Kafka, because the source's other parts wait meanwhile.
func (h sessionHost) bounds(ctx context.Context, topic string) (id string, _ topicio.Ranges, _ error) {
	ctx, cancel := context.WithTimeout(ctx, Grace)
	defer cancel()
	uuid, err := h.kafka.lookUp(ctx, topic)
	if err != nil {
		return "", nil, fmt.Errorf("look up topic %s: %w", topic, err)
	}
	bounds, err := topicio.Bounds(ctx, h.kafka.client, topicio.HighWatermark, topic)
	return hex.EncodeToString(uuid[:]), bounds, err
}
