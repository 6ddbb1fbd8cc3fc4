package kafkatest

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// LastEpoch is the highest epoch that a producer gets. After it, the brokers assign a new producer ID.
const LastEpoch = math.MaxInt16 - 1

// RaiseEpoch initializes a transactional ID until its producer has at least the given epoch. It retries errors for a minute. If
// shortcut is not nil, it is called in between, and may raise the epoch by other means.
func RaiseEpoch(ctx context.Context, client *kgo.Client, id string, epoch int, shortcut func(producerID int64)) error {
	for succeeded := time.Now(); ; {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &id, 10_000
		resp, err := req.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		switch {
		case err != nil:
			if time.Since(succeeded) > time.Minute || sleep.For(ctx, 20*time.Millisecond) != nil {
				return fmt.Errorf("kafkatest: raise the epoch of %s: %w", id, err)
			}
			continue
		case int(resp.ProducerEpoch) >= epoch:
			return nil
		case shortcut != nil:
			shortcut(resp.ProducerID)
		}
		succeeded = time.Now()
	}
}
