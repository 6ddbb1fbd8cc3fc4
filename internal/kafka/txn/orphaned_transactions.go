package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ID returns the transactional ID of the group member with the given static instance ID.
func ID(group, member string) string { return group + "." + member }

// OrphanFencer aborts transactions left open by departed group members. Otherwise they hold back the last stable offset
// and block the task's new owner until the transaction times out. It is safe for concurrent use.
type OrphanFencer struct {
	Client *kgo.Client
	Group  string
	Topics []string // topics written only by members of the group

	mu   ctxMutex
	seen map[string]bool // transactional IDs of current and former members; guarded by mu
}

// RecordMembers remembers the group's current members for later AbortOrphans calls. It ignores errors.
func (h *OrphanFencer) RecordMembers(ctx context.Context) {
	if h.mu.lock(ctx) != nil {
		return
	}
	defer h.mu.unlock()
	_, _ = h.members(ctx, kadm.NewClient(h.Client))
}

// AbortOrphans aborts the open transactions of departed members and returns their transactional IDs. Other applications
// may share the ID prefix, so it aborts only transactions that write to Topics or belong to a previously seen member.
//
// A member that was merely paused loses its uncommitted work, which it could not commit after eviction anyway.
func (h *OrphanFencer) AbortOrphans(ctx context.Context) (aborted []string, err error) {
	if err := h.mu.lock(ctx); err != nil {
		return nil, err
	}
	defer h.mu.unlock()
	admin := kadm.NewClient(h.Client)
	open, err := h.open(ctx, admin)
	if err != nil {
		return nil, err
	}
	// List members after transactions: a live member joined before it began its transaction, so it cannot be missed.
	present, err := h.members(ctx, admin)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, d := range open {
		if present[d.TxnID] || !h.seen[d.TxnID] && !slices.ContainsFunc(h.Topics, func(t string) bool { return d.Topics[t] != nil }) {
			continue
		}
		if err := fence(ctx, h.Client, d); err != nil {
			errs = append(errs, fmt.Errorf("cannot abort transaction %s: %w", d.TxnID, err))
			continue
		}
		aborted = append(aborted, d.TxnID)
	}
	return aborted, errors.Join(errs...)
}

// open returns the open transactions whose IDs have the group's prefix.
func (h *OrphanFencer) open(ctx context.Context, admin *kadm.Client) (open []kadm.DescribedTransaction, err error) {
	const ongoing = "Ongoing"
	listed, err := admin.ListTransactions(ctx, nil, []string{ongoing})
	if err != nil {
		return nil, fmt.Errorf("cannot list transactions: %w", err)
	}
	ids := slices.DeleteFunc(listed.TransactionalIDs(), func(id string) bool { return !strings.HasPrefix(id, ID(h.Group, "")) })
	if len(ids) == 0 {
		return nil, nil
	}
	described, err := admin.DescribeTransactions(ctx, ids...)
	if err != nil {
		return nil, fmt.Errorf("cannot describe transactions: %w", err)
	}
	return slices.DeleteFunc(described.Sorted(), func(d kadm.DescribedTransaction) bool { return d.Err != nil || d.State != ongoing }), nil
}

// members returns the transactional IDs of the current members and adds them to h.seen.
func (h *OrphanFencer) members(ctx context.Context, admin *kadm.Client) (map[string]bool, error) {
	described, err := admin.DescribeGroups(ctx, h.Group)
	if err == nil {
		err = described[h.Group].Err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot describe consumer group %s: %w", h.Group, err)
	}
	if h.seen == nil {
		h.seen = map[string]bool{}
	}
	present := map[string]bool{}
	for _, m := range described[h.Group].Members {
		if m.InstanceID != nil {
			present[ID(h.Group, *m.InstanceID)], h.seen[ID(h.Group, *m.InstanceID)] = true, true
		}
	}
	return present, nil
}

// fence bumps a producer's epoch. The coordinator responds with CONCURRENT_TRANSACTIONS and aborts the transaction
// asynchronously. A producer that has since committed or restarted has a newer epoch and is unaffected.
func fence(ctx context.Context, cl *kgo.Client, d kadm.DescribedTransaction) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &d.TxnID, d.TimeoutMillis
	req.ProducerID, req.ProducerEpoch = d.ProducerID, d.ProducerEpoch
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	for _, over := range []error{kerr.ConcurrentTransactions, kerr.ProducerFenced, kerr.InvalidProducerEpoch} {
		if errors.Is(err, over) {
			return nil
		}
	}
	return err
}
