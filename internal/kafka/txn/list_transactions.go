package txn

import (
	"context"
	"errors"
	"fmt"
	"net"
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

// Describe returns the state of the transactions with the given IDs, of which there must be at least one. Like List, it may
// return some along with an error.
func Describe(ctx context.Context, admin *kadm.Client, ids ...string) (kadm.DescribedTransactions, error) {
	return viaCoordinator(func() (kadm.DescribedTransactions, error) { return admin.DescribeTransactions(ctx, ids...) })
}

// viaCoordinator repeats a request to a coordinator while it fails to connect. franz-go asks the next broker in turn who the
// coordinator is, and gives up if that one is down.
func viaCoordinator[T any](request func() (T, error)) (T, error) {
	const attempts = 5
	for i := 1; ; i++ {
		resp, err := request()
		var network *net.OpError
		if i == attempts || !errors.As(err, &network) || network.Op != "dial" || network.Timeout() {
			return resp, err
		}
	}
}
