package dlq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// stableTimeout is longer than the default transaction timeouts of Weir and of Kafka's producer.
const stableTimeout = 90 * time.Second

// awaitStable waits until the last stable offsets of a topic reach its current high watermarks. An application's open
// transaction hides everything after it, including committed marks, and their dead letters would be redriven again.
func awaitStable(ctx context.Context, admin *kadm.Client, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, stableTimeout)
	defer cancel()
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err = cmp.Or(err, ends.Error()); errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("topic %s does not exist", topic)
	} else if err != nil {
		return fmt.Errorf("topic %s: cannot read its high watermarks: %w", topic, err)
	}
	var stable kadm.ListedOffsets
	for p, end := range ends[topic] {
		for backoff := time.Duration(0); stable[topic][p].Offset < end.Offset; backoff = 100 * time.Millisecond {
			if err := sleep.For(ctx, backoff); err != nil {
				return fmt.Errorf("topic %s, partition %d: cannot tell which dead letters were already redriven or purged "+
					"while a transaction is open; try again when the transaction has ended (streamrun txn list "+
					"--topic %s shows it): %w", topic, p, topic, err)
			}
			stable, err = admin.ListCommittedOffsets(ctx, topic)
			if err = cmp.Or(err, stable.Error()); err != nil && ctx.Err() == nil {
				return fmt.Errorf("topic %s: cannot read its last stable offsets: %w", topic, err)
			}
		}
	}
	return nil
}
