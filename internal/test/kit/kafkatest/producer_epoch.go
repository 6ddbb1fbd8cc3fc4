package kafkatest

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/wait"
)

// LastEpoch is the highest epoch that a producer gets. After it, the brokers assign a new producer ID.
const LastEpoch = math.MaxInt16 - 1

// RaiseEpoch initializes a transactional ID until its producer has at least the given epoch. It retries errors for a minute. If
// shortcut is not nil, it is called in between, and may raise the epoch by other means.
func RaiseEpoch(ctx context.Context, client *kgo.Client, id string, epoch int, shortcut func(producerID int64)) error {
	for {
		var resp *kmsg.InitProducerIDResponse
		err := wait.For(ctx, time.Minute, func() (err error) {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = &id, 30_000
			if resp, err = req.RequestWith(ctx, client); err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		switch {
		case err != nil:
			return fmt.Errorf("kafkatest: raise the epoch of %s: %w", id, err)
		case int(resp.ProducerEpoch) >= epoch:
			return nil
		case shortcut != nil:
			shortcut(resp.ProducerID)
		}
	}
}
