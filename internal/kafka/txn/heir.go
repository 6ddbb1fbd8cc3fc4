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

// ID is the transactional id of a member of a group, which has it as its instance id.
func ID(group, member string) string { return group + "." + member }

// An Heir ends what members that a group has lost left open. Nobody can read what was written behind an open transaction,
// nor the offsets that it holds: else, whoever takes over would wait until it times out.
type Heir struct {
	Client *kgo.Client
	Group  string
	Topics []string // that nobody but members of the group writes to

	turn turn
	seen map[string]bool // transactional ids of those that are or were members
}

// Meet remembers who is in the group now, or is still thought to be. What cannot be asked is not known.
func (h *Heir) Meet(ctx context.Context) {
	if h.turn.take(ctx) != nil {
		return
	}
	defer h.turn.give()
	_, _ = h.members(ctx, kadm.NewClient(h.Client))
}

// Inherit looks for such transactions, ends them, and returns their ids. Others may have ids that look the same: ended is
// only what wrote to the group's own topics, and what is of somebody who was seen in the group.
//
// A member that was only away for too long loses what it did since its last commit, as it does by losing its place.
func (h *Heir) Inherit(ctx context.Context) (ended []string, err error) {
	if err := h.turn.take(ctx); err != nil {
		return nil, err
	}
	defer h.turn.give()
	admin := kadm.NewClient(h.Client)
	open, err := h.open(ctx, admin)
	if err != nil {
		return nil, err
	}
	// Whoever has a transaction and is well has joined before that, and is found now.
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
			errs = append(errs, fmt.Errorf("cannot end transaction %s: %w", d.TxnID, err))
			continue
		}
		ended = append(ended, d.TxnID)
	}
	return ended, errors.Join(errs...)
}

// open returns the open transactions that may be of the group's members.
func (h *Heir) open(ctx context.Context, admin *kadm.Client) (open []kadm.DescribedTransaction, err error) {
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

// members returns the transactional ids of those that the group has, and remembers them.
func (h *Heir) members(ctx context.Context, admin *kadm.Client) (map[string]bool, error) {
	described, err := admin.DescribeGroups(ctx, h.Group)
	if err == nil {
		err = described[h.Group].Err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot describe group %s: %w", h.Group, err)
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

// fence takes a producer's right to write away from it, by which its coordinator aborts what is open: it answers that a
// transaction is under way, and goes on by itself. A producer that has ended its transaction meanwhile, or has begun anew,
// has another epoch, and keeps it.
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
