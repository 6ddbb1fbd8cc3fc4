package inventory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// A Tail follows the inventory topic with one long poll. Unlike Log.Read, it reads each record once. It belongs to one goroutine.
//
// A Tail skips records that are not inventories and accepts newer layouts, so that a running instance sees the Control of any version.
type Tail struct {
	log    *Log
	client *kgo.Client
	inv    *Inventory // latest valid inventory
	at     int64      // its offset
	next   int64      // offset of the next record
}

// tailWait is how long a broker holds a fetch request of a Tail if no record arrives.
const tailWait = 20 * time.Second

// Tail returns a Tail at the start of the topic. The caller must call Close.
func (l *Log) Tail() (*Tail, error) {
	from := map[string]map[int32]kgo.Offset{l.Topic: {0: kgo.NewOffset().AtStart()}}
	defaults := []kgo.Opt{kgo.FetchMaxWait(tailWait), kgo.DisableFetchSessions()}
	// A minimum fetch size from the application's options would delay a pause request by the whole wait.
	cl, err := client.NewKgo(slices.Concat(defaults, l.Options, []kgo.Opt{
		kgo.ConsumePartitions(from), kgo.KeepControlRecords(), kgo.FetchMinBytes(1),
	})...)
	return &Tail{log: l, client: cl, at: -1}, err
}

// Close closes the Kafka client.
func (t *Tail) Close() { t.client.Close() }

// Current returns the latest valid inventory, or nil, and the offset up to which the topic has been read.
func (t *Tail) Current() (inv *Inventory, next int64) { return t.inv, t.next }

// Poll waits for new records and applies them.
func (t *Tail) Poll(ctx context.Context) error {
	fetches := t.client.PollFetches(ctx)
	fetches.EachRecord(func(r *kgo.Record) {
		t.next = r.Offset + 1
		var inv Inventory
		if !r.Attrs.IsControl() && json.Unmarshal(r.Value, &inv) == nil && inv.Layout > 0 && t.at < inv.Read {
			t.inv, t.at = &inv, r.Offset
		}
	})
	if err := fetches.Err(); err != nil {
		return fmt.Errorf("cannot read topic %s: %w", t.log.Topic, err)
	}
	return nil
}

// PollFor is like Poll, but waits no longer than limit.
func (t *Tail) PollFor(ctx context.Context, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := t.Poll(limited); limited.Err() == nil {
		return err
	}
	return ctx.Err()
}

// Sync reads up to the current end of the topic.
func (t *Tail) Sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	bounds, err := topicio.Bounds(ctx, t.client, topicio.HighWatermark, t.log.Topic)
	log := bounds[client.Partition(t.log.Topic, 0)]
	for t.next = max(t.next, log.From); err == nil && t.next < log.To; {
		err = t.Poll(ctx)
	}
	return err
}

// errNoInventory is returned by SetPause if the topic is empty.
var errNoInventory = errors.New("the application has no inventory")

// SetPause writes the pause that change returns for the current one.
func (t *Tail) SetPause(ctx context.Context, change func(*Pause) *Pause) error {
	return t.update(ctx, func(current *Inventory) (*Inventory, error) {
		if current == nil {
			return nil, errNoInventory
		}
		next := current.Clone()
		next.Pause = change(current.Pause)
		return next, nil
	})
}

// SetControl applies change to a shallow copy of the current Control, and writes the result unless change fails. change may run again on
// its own result, and must then leave it alone.
func (t *Tail) SetControl(ctx context.Context, change func(*Control) error) error {
	return t.update(ctx, func(current *Inventory) (*Inventory, error) {
		next := current.Clone()
		return next, change(&next.Control)
	})
}

// update is like Log.Update. Its duration does not grow with the length of the topic, because it is part of the time for which a job is
// paused.
func (t *Tail) update(ctx context.Context, apply func(*Inventory) (*Inventory, error)) error {
	if err := t.Sync(ctx); err != nil {
		return err
	}
	next, err := apply(t.inv)
	if err != nil || t.inv.equal(next) {
		return err
	}
	// Rewriting a record with a newer layout would drop fields.
	if text, err := json.Marshal(t.inv.Clone()); err == nil {
		if _, err := decode(t.log.Topic, text); err != nil {
			return err
		}
	}
	by := uuid.NewString()
	if t.log.write(ctx, next, t.next, by) == nil && t.Sync(ctx) == nil && t.inv.By == by {
		return nil
	}
	if _, _, err := t.log.Update(ctx, apply); err != nil { // resolves a conflict or an unknown outcome
		return err
	}
	return t.Sync(ctx)
}
