package txn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ListTimeout is how long a listing usually waits for all brokers.
const ListTimeout = 5 * time.Second

// ErrPartial marks a listing that lacks the transactions of some brokers.
var ErrPartial = errors.New("the list of transactions is incomplete")

// List asks every broker for the transactions that it coordinates, optionally filtered by producer ID and state. If only some
// brokers respond within timeout, it returns their transactions and an error that wraps ErrPartial.
func List(
	ctx context.Context, admin *kadm.Client, timeout time.Duration, producers []int64, states []string,
) (kadm.ListedTransactions, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	listed, err := admin.ListTransactions(ctx, producers, states)
	var failed *kadm.ShardErrors
	switch {
	case err == nil:
		return listed, nil
	case errors.As(err, &failed) && !failed.AllFailed:
		return listed, fmt.Errorf("%w, because the request to broker %d failed: %w", ErrPartial, failed.Errs[0].Broker.NodeID, err)
	}
	return nil, fmt.Errorf("cannot list transactions: %w", err)
}
