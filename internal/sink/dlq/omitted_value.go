package dlq

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// LacksValue reports whether the value was too large for the dead letter, and LoadValue has not read it.
func (l *Letter) LacksValue() bool { return l.Omitted != nil && l.Value == nil }

// LoadValue reads the value that a dead letter lacks from its source topic. It returns a *RedriveError if the topic no longer has it.
func (t *Topic) LoadValue(ctx context.Context, l *Letter) error {
	if !l.LacksValue() {
		return nil
	}
	r, err := t.readRecord(ctx, l.Origin)
	switch {
	case isDenied(err):
		return l.missingValue("this user may not read " + l.Origin.String() + "; grant it Read on topic " + l.Origin.Topic)
	case err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, client.ErrLogMoved):
		return fmt.Errorf("cannot read the value of dead letter %v from %v; run the command again: %w", l.ID, l.Origin, err)
	case r == nil || flow.Digest(r.Value) != l.Omitted.Digest:
		return l.missingValue("the record " + l.Origin.String() + " has been deleted; supply the value with streamrun dlq edit, or purge it")
	}
	l.Value = r.Value
	return nil
}

func (l *Letter) missingValue(why string) *RedriveError {
	return &RedriveError{l.ID, fmt.Sprintf("had no room for its value of %d bytes, and %s", l.Omitted.Bytes, why)}
}

// readRecord returns nil if the topic has no committed record at the position.
func (t *Topic) readRecord(ctx context.Context, at *Origin) (*kgo.Record, error) {
	logs, err := topicio.Bounds(ctx, t.client, topicio.LastStable, at.Topic)
	p := client.Partition(at.Topic, at.Partition)
	if err != nil || at.Offset < logs[p].From || at.Offset >= logs[p].To {
		return nil, err
	}
	for r, err := range topicio.Scan(ctx, t.client.Opts(), topicio.Ranges{p: {From: at.Offset, To: at.Offset + 1}}) {
		return r, err
	}
	return nil, nil
}
