package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// sureOfEnd is for how long a log must end before what its database holds until that is believed: a new leader may not know yet
// how far it goes.
const sureOfEnd = 10 * time.Second

// A GapError says that a database and the log that it follows do not fit together any more.
type GapError struct{ Text string }

func (e *GapError) Error() string { return e.Text }

// within returns an error unless the log holds all that the database lacks.
func (f *follower) within(ctx context.Context, position int64) error {
	starts, serr := f.keeper.cfg.Admin.ListStartOffsets(ctx, f.topic)
	ends, eerr := f.keeper.cfg.Admin.ListEndOffsets(ctx, f.topic)
	start, ok1 := starts.Lookup(f.topic, f.partition)
	end, ok2 := ends.Lookup(f.topic, f.partition)
	err := errors.Join(serr, eerr, start.Err, end.Err)
	if err == nil && !(ok1 && ok2) {
		err = kerr.UnknownTopicOrPartition
	}
	switch {
	case err != nil:
		return &brokersError{fmt.Errorf("topic %s, partition %d: cannot read its bounds: %w", f.topic, f.partition, err)}
	case start.Offset > position+1:
		return &GapError{fmt.Sprintf("the database of %s lacks records: it holds topic %s, partition %d, up to offset %d, and the log begins at "+
			"%d, since a later state of the database had what came before; put that state back, or a backup that is no older than the log "+
			"(stream.KeepLog keeps more of it); or reset the application and empty the database's tables", f.node.Name, f.topic, f.partition,
			position, start.Offset)}
	case position < end.Offset:
		f.beyond = time.Time{}
		return nil
	case f.beyond.IsZero():
		f.beyond = time.Now()
	}
	text := fmt.Sprintf("the database of %s holds topic %s, partition %d, up to offset %d, and the log ends at %d: it has lost records; "+
		"reset the application and empty the database's tables", f.node.Name, f.topic, f.partition, position, end.Offset)
	if time.Since(f.beyond) < sureOfEnd {
		return errors.New(text)
	}
	return &GapError{text}
}
