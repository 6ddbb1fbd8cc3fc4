package txn

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// AbortAll aborts the open transactions of a stopped application, and waits until they have ended. It spares those that write to
// none of topics, which may belong to another application with the same prefix.
//
// A worker without an open transaction needs no fencing: it is no group member, so the coordinator rejects its offsets, and it
// commits nothing without them.
func AbortAll(ctx context.Context, cl *kgo.Client, group string, topics []string) error {
	for {
		open, err := OpenOn(ctx, cl, group, topics)
		if err != nil || len(open) == 0 {
			return err
		}
		for _, d := range open {
			if err := fence(ctx, cl, d); err != nil {
				return fmt.Errorf("cannot abort transaction %s: %w", d.TxnID, err)
			}
		}
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// OpenOn returns the open transactions of an application that include one of topics. With an error, the list may be incomplete.
func OpenOn(ctx context.Context, cl *kgo.Client, group string, topics []string) ([]kadm.DescribedTransaction, error) {
	open, err := (&OrphanFencer{Client: cl, Group: group}).open(ctx, kadm.NewClient(cl), ListTimeout)
	return slices.DeleteFunc(open, func(d kadm.DescribedTransaction) bool {
		return !slices.ContainsFunc(topics, func(t string) bool { return d.Topics[t] != nil })
	}), err
}
