package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
)

// endOffsetGrace is how long the database's position may exceed the high watermark before that is fatal. A new leader
// can briefly report a stale high watermark.
const endOffsetGrace = 10 * time.Second

// GapError reports that the position stored in a database lies outside the offset range of its log topic.
type GapError struct{ Text string }

func (e *GapError) Error() string { return e.Text }

// logRange returns the log start offset and the high watermark of the follower's partition, which is confirmed if it is below minEnd.
func (f *follower) logRange(ctx context.Context, minEnd int64) (start, end int64, err error) {
	start, end, err = f.manager.logs.Bounds(ctx, client.Partition(f.topic, f.partition), minEnd)
	if err != nil {
		return 0, 0, &brokersError{err}
	}
	return start, end, nil
}

// checkPosition returns an error unless the log, whose logRange is given, contains every record after the database's position.
func (f *follower) checkPosition(position, start, end int64) error {
	switch {
	case start > position+1 && f.position != nil: // an unfenced previous owner has delivered and purged more; the next claim skips that
		return &brokersError{fmt.Errorf("topic %s, partition %d: the log start offset advanced to %d, past the sink's position, probably "+
			"because the task's previous instance has delivered and deleted more records", f.topic, f.partition, start)}
	case start > position+1 && f.node.HoldsTable():
		return &GapError{fmt.Sprintf("table %s is missing rows, as after its database was recreated or restored: it has applied topic %s, "+
			"partition %d, up to offset %d, but the log starts at %d"+remedy.List(
			"%s",
			"reset the application and empty the database's tables",
		), f.node.Name, f.topic, f.partition, position, start, f.manager.cfg.Outline.RefillRemedy(f.node).In(remedy.SQL))}
	case start > position+1:
		return &GapError{fmt.Sprintf("the database of %s is missing records: it has applied topic %s, partition %d, up "+
			"to offset %d, but the log starts at %d because the database was further ahead before"+remedy.List(
			"restore its latest state or a backup that the log still covers (stream.KeepLog retains more)",
			`run "streamrun restore" with a savepoint that the database has reached`,
			"reset the application and empty the database's tables",
		), f.node.Name, f.topic, f.partition, position, start)}
	case position < end:
		f.aheadSince = time.Time{}
		return nil
	case f.aheadSince.IsZero():
		f.aheadSince = time.Now()
	}
	text := fmt.Sprintf("the database of %s has applied topic %s, partition %d, up to offset %d, but the log ends at %d: the "+
		"topic has lost records"+remedy.List(
		`to keep the state, run "streamrun restore --replay-into %[1]s" with an earlier savepoint`,
		"to discard it, reset the application and empty the database's tables",
	), f.node.Name, f.topic, f.partition, position, end)
	if time.Since(f.aheadSince) < endOffsetGrace {
		return errors.New(text)
	}
	return &GapError{text}
}
