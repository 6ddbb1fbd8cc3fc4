package take

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/topics"
)

// FindInFlight says what a stopped application of any release has left unfinished, or returns "". Unlike a drained savepoint, it copies
// nothing, and does not wait for open transactions.
func FindInFlight(ctx context.Context, job *command.Job) (string, error) {
	t := newTaker(job, Options{AnyRelease: true, NoOffsets: true})
	s, err := t.connect(ctx)
	if err != nil {
		return "", err
	}
	defer t.client.Close()
	at, err := t.readPositions(ctx, s, client.CommittedSoFar)
	if err != nil {
		return "", err
	}
	if err := at.checkNotClosing(s); err != nil {
		return err.Error(), nil
	}
	queues := slices.DeleteFunc(s.inputs(), func(topic string) bool {
		isRead := s.inventory.Topics[topic].Unused == nil && !slices.Contains(s.former, topic)
		return !isRead || s.role(topic) != inventory.Repartition && !slices.Contains(s.inventory.Edits, topic)
	})
	committed := func(p client.TopicPartition) int64 { return at.offsets[p].Offset }
	r, err := topics.FindUnprocessed(ctx, t.client, job.Client, committed, queues...)
	if r == nil {
		return "", err
	}
	return fmt.Sprintf("%v has unprocessed records from offset %d", client.Partition(r.Topic, r.Partition), r.Offset), nil
}
