package dlq

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// canBeUndone reports whether l was redriven to a repartition topic. A restore replaces those, whereas it reads a source again.
func (l *Letter) canBeUndone() bool {
	return l.Status == Redriven && flow.IsRepartitionTopic(l.App, l.Destination())
}

// failureID is the same for a dead letter, its edits and the copies that Reopen writes.
func (l *Letter) failureID() hash {
	f := l.Failure()
	return sha256.Sum256(fmt.Appendf(nil, "%s %s %v %v %s %v", f.FailureSite.Encode(), f.Epoch, l.Origin, f.Result, l.Window, l.FirstSeen))
}

// Reopen writes an open copy of each dead letter that was open at the time of an application's savepoint, and whose redrive a restore of
// that savepoint undoes. It returns their number, and can be repeated. The client of t must have a manual partitioner.
//
// The copies need consent, because the sinks have had the first redrive, and the times come from different clocks.
func (t *Topic) Reopen(ctx context.Context, app string, saved time.Time) (reopened int, _ error) {
	// The text is part of the stored format, because it identifies the copies.
	const doubt = "it was redriven before, but a restore has since returned to a state from before that redrive"
	openCopies := map[hash]int{} // the results of one key and millisecond can share an ID
	err := t.Each(ctx, func(l *Letter) error {
		if l.Status == "" && l.Failure().Doubt == doubt {
			openCopies[l.failureID()]++
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	var outcome kgo.FirstErrPromise
	err = t.eachWithTime(ctx, func(l *Letter, written time.Time) error {
		f := l.Failure()
		isEditOfEarlier := !l.Edited.IsZero() && !l.FirstSeen.After(saved) && f.Doubt != doubt
		wasOpen := (!written.After(saved) || isEditOfEarlier) && !t.markOf(l.ID).at.Before(saved)
		switch {
		case l.App != app || !l.canBeUndone() || !wasOpen:
		case openCopies[l.failureID()] > 0:
			openCopies[l.failureID()]--
		default:
			f.Doubt = doubt
			l.Route = f.Encode()
			t.client.Produce(ctx, l.asNewLetter(t.Name, time.Now()), outcome.Promise())
			reopened++
		}
		return nil
	})
	return reopened, errors.Join(err, outcome.Err())
}
