package worker

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/restore"
)

// passes reports whether an error may be over when the same is tried again.
func passes(err error) bool {
	switch {
	case errors.Is(err, client.ErrNotOwned), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return true
	case errors.Is(err, kerr.OffsetOutOfRange): // the former owner's purge came in between: the next try begins at the new start
		return true
	case errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.RebalanceInProgress):
		return true
	case flow.Passes(err), errors.Is(err, client.ErrUnansweredCommit):
		return true
	case errors.Is(err, restore.ErrCut), errors.Is(err, restore.ErrLost):
		return true
	}
	return client.Passes(err)
}

// permanent returns the error to stop with if a write was refused for a reason
// that trying again does not mend, nil otherwise.
func permanent(err error) error {
	var setting *client.SettingError
	switch {
	case !client.Permanent(err):
		return nil
	case errors.As(err, &setting):
		return setting
	}
	return fmt.Errorf("nothing of the interval was committed: %w", err)
}

// refused is what to stop with when the brokers refuse for good to let a partition be read, or the worker into its group:
// no topic is named then.
func (w *Worker) refused(topic string, partition int32, err error) error {
	err = w.client.Explain(w.lasting, err)
	if topic == "" {
		return fmt.Errorf("worker %s cannot be in group %s: %w", w.cfg.Client.Instance, w.cfg.Client.Group, err)
	}
	return fmt.Errorf("topic %s, partition %d: cannot be read: %w", topic, partition, err)
}
