package shop

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A replay says which results a restored savepoint repeats.
type replay struct {
	sinkEnds map[client.TopicPartition]int64 // at the restore
	from     map[int32]int64                 // the saved offsets of the payments
}

// ExpectReplay tells Verify that a savepoint has been restored. No instance may have run since.
func (s *Shop) ExpectReplay(ctx context.Context, location string) error {
	saved, err := savepoint.Open(ctx, location)
	if err != nil {
		return err
	}
	s.replay = &replay{from: map[int32]int64{}}
	for _, o := range saved.Manifest.Offsets {
		if o.Topic == s.App+payments {
			s.replay.from[o.Partition] = o.Offset
		}
	}
	s.replay.sinkEnds, err = topicio.List(ctx, s.client, topicio.HighWatermark, s.sinks()...)
	return err
}

// A verifier compares the sinks with a model that uses neither Weir nor the job's functions. All that it takes from the output is where
// one release has followed another.
type verifier struct {
	*Shop
	running   Release
	partition map[int64]int32 // by payer
	last      map[int32]int64 // the last payment of each partition whose receipt Backfilled has written
}

// Verify waits for the running release to process the input, and checks all sinks from their start. The traffic must be stopped.
func (s *Shop) Verify(ctx context.Context, running Release) error {
	if err := s.AwaitProcessed(ctx, running); err != nil {
		return err
	}
	v := &verifier{Shop: s, running: running, partition: map[int64]int32{}, last: map[int32]int64{}}
	if err := v.checkReceipts(ctx); err != nil {
		return err
	}
	var err error
	if running == Backfilled {
		s.verified, err = s.input.sent, v.checkRegions(ctx)
	}
	// Watermark records have a minimum interval, so the one that closes the last windows can follow the offsets in a later commit.
	windows := wait.For(ctx, s.Timeout, func() error {
		return errors.Join(v.checkWindows(ctx, sales, salesWindow, s.input.sent), v.checkWindows(ctx, volumes, volumeWindow, s.verified))
	})
	return errors.Join(err, v.checkSpending(ctx), v.checkRefunds(ctx), windows)
}

func keyOf(r *kgo.Record) int64 { return int64(binary.BigEndian.Uint64(r.Key)) }

// scan visits the committed records of a sink. A tombstone has the zero value.
func scan[V any](ctx context.Context, s *Shop, sink string, visit func(*kgo.Record, V)) error {
	bounds, err := topicio.Bounds(ctx, s.client, topicio.HighWatermark, s.App+sink)
	if err != nil {
		return err
	}
	for r, err := range topicio.Scan(ctx, s.options(), bounds) {
		var value V
		if err == nil && r.Value != nil {
			err = json.Unmarshal(r.Value, &value)
		}
		if err != nil {
			return err
		}
		visit(r, value)
	}
	return nil
}

// copies counts how often a result was written before and after the restore of a savepoint.
type copies struct{ Original, Replayed int32 }

func (v *verifier) count(c copies, r *kgo.Record) copies {
	if v.replay != nil && r.Offset >= v.replay.sinkEnds[client.Partition(r.Topic, r.Partition)] {
		return copies{c.Original, c.Replayed + 1}
	}
	return copies{c.Original + 1, c.Replayed}
}

// once returns the right copies of a result. One that is replayed has an original only if the job had come that far.
func once(got copies, replayed bool) copies {
	if replayed {
		return copies{min(got.Original, 1), 1}
	}
	return copies{Original: 1}
}

func (v *verifier) checkReceipts(ctx context.Context) error {
	type result struct{ Payer, Payment, Owner int64 }
	got, want, offsets := map[result]copies{}, map[result]copies{}, map[int32]int64{}
	lastBy, wantBy := map[int32]Release{}, map[int32]Release{}
	err := scan(ctx, v.Shop, receipts, func(r *kgo.Record, c receipt) {
		id := result{keyOf(r), c.Payment, c.Owner}
		got[id], v.partition[id.Payer] = v.count(got[id], r), r.Partition
		if c.By == Backfilled {
			v.last[r.Partition] = c.Payment
		}
		lastBy[r.Partition] = c.By
	})
	for n := range v.input.sent {
		payer, _ := v.input.payment(n)
		id, p := result{payer, n, ownerOf(payer)}, v.partition[payer]
		want[id], wantBy[p] = once(got[id], v.replay != nil && offsets[p] >= v.replay.from[p]), v.running
		offsets[p]++
	}
	return errors.Join(err, compare(v.App+receipts, got, want), compare("the last release of each partition", lastBy, wantBy))
}

// isFilled reports whether Backfilled or its side run has processed a payment.
func (v *verifier) isFilled(payer, n int64) bool {
	last, ok := v.last[v.partition[payer]]
	return ok && n <= last
}

// checkSpending expects the sink to equal the state, in which a correction outlasts a rollback without a replay.
func (v *verifier) checkSpending(ctx context.Context) error {
	want := map[int64]total{}
	for n := range v.input.sent {
		payer, p := v.input.payment(n)
		if v.replay != nil || !v.isFilled(payer, n) {
			p.Cents = max(p.Cents, -p.Cents)
		}
		want[payer] = total{want[payer].Count + 1, want[payer].Cents + p.Cents}
	}
	return v.checkLastUpdates(ctx, spending, want)
}

func (v *verifier) checkRegions(ctx context.Context) error {
	changed, want := map[int64]account{}, map[int64]total{}
	for n := v.Backlog; n < v.input.sent; n++ {
		id, a := v.input.change(n)
		changed[id] = a
	}
	for id := range v.Accounts {
		a, ok := changed[id]
		if !ok {
			a = openingOf(id)
		}
		want[a.Region] = total{want[a.Region].Count + 1, want[a.Region].Cents + a.Balance}
	}
	return v.checkLastUpdates(ctx, regions, want)
}

func (v *verifier) checkLastUpdates(ctx context.Context, sink string, want map[int64]total) error {
	got := map[int64]total{}
	err := scan(ctx, v.Shop, sink, func(r *kgo.Record, t total) { got[keyOf(r)] = t })
	return errors.Join(err, compare(v.App+sink, got, want))
}

func (v *verifier) checkRefunds(ctx context.Context) error {
	got, want := map[payment]int{}, map[payment]int{}
	for n := range v.input.sent {
		if payer, p := v.input.payment(n); p.Cents < 0 && v.isFilled(payer, n) {
			want[p] = 1
		}
	}
	err := scan(ctx, v.Shop, refunds, func(_ *kgo.Record, p payment) { got[p]++ })
	return errors.Join(err, compare(v.App+refunds, got, want))
}

// checkWindows requires the windows that the first due payments have closed. A sink that a rollback has removed may have later ones, but
// no gap. Neither may a replay.
func (v *verifier) checkWindows(ctx context.Context, sink string, size time.Duration, due int64) error {
	type result struct {
		Merchant, Window int64
		Total            total
	}
	got, want := map[result]copies{}, map[result]copies{}
	var ends [merchantCount]int64
	err := scan(ctx, v.Shop, sink, func(r *kgo.Record, w windowTotal) {
		id := result{keyOf(r), int64(w.Start.Sub(v.input.epoch) / size), w.Total}
		got[id], ends[id.Merchant] = v.count(got[id], r), max(ends[id.Merchant], id.Window+1)
	})
	var replayed [merchantCount]bool
	perWindow := int64(size / tick)
	for w := range (v.input.sent - 1) / perWindow {
		var totals [merchantCount]total
		for n := w * perWindow; n < (w+1)*perWindow; n++ {
			_, p := v.input.payment(n)
			totals[p.Merchant].Count++
			totals[p.Merchant].Cents += p.Cents
		}
		for merchant, t := range totals {
			if id := (result{int64(merchant), w, t}); w < max((due-1)/perWindow, ends[merchant]) {
				replayed[merchant] = replayed[merchant] || got[id].Replayed > 0
				want[id] = once(got[id], replayed[merchant])
			}
		}
	}
	return errors.Join(err, compare(v.App+sink, got, want))
}

// compare describes some of the differences. A missing entry equals the zero value.
func compare[K, V comparable](what string, got, want map[K]V) error {
	const maxShown = 8
	all, wrong, shown := maps.Clone(want), 0, ""
	maps.Copy(all, got)
	for k := range all {
		if got[k] == want[k] {
			continue
		}
		if wrong++; wrong <= maxShown {
			shown += fmt.Sprintf("\n  %+v: got %+v, want %+v", k, got[k], want[k])
		}
	}
	if wrong > 0 {
		return fmt.Errorf("%s: %d of %d results are wrong:%s", what, wrong, len(all), shown)
	}
	return nil
}
