package main

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/examples/hotkey"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const slowFunction = 20 * time.Microsecond

func (b *bench) measureHotKey(ctx context.Context) error {
	if err := b.createTopics(ctx, 4, hotkey.Payments.Name); err != nil {
		return err
	}
	want, start := map[string]int64{}, time.Now().Add(-time.Hour)
	records := make([]*kgo.Record, b.payments)
	for i := range records {
		merchant, cents, at := "hot", int64(i%1000), start.Add(time.Duration(i)*time.Millisecond)
		if i%10 == 0 {
			merchant = "merchant" + strconv.Itoa(i/10%1000)
		}
		records[i] = &kgo.Record{Topic: hotkey.Payments.Name, Key: []byte(strconv.Itoa(i)), Timestamp: at,
			Value: fmt.Appendf(nil, `{"Merchant":%q,"Cents":%d}`, merchant, cents)}
		want[fmt.Sprint(merchant, "@", at.Truncate(time.Minute).Unix())] += cents
	}
	if err := b.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	fmt.Println("| Aggregate function | Job | Records per second | CPU µs per record |\n|---|---|--:|--:|")
	for i, cost := range []time.Duration{0, 0, slowFunction} {
		for _, job := range []string{"plain", "salted"} {
			elapsed, cpu, err := b.aggregate(ctx, fmt.Sprint(job, i), job == "salted", cost, want)
			if err != nil {
				return fmt.Errorf("hot key, %s: %w", job, err)
			}
			if n := float64(b.payments); i > 0 { // the first round warms up the broker
				fmt.Printf("| %v | %s | %.0f | %.1f |\n", cost, job, n/elapsed.Seconds(), float64(cpu.Microseconds())/n)
			}
		}
	}
	return nil
}

// aggregate runs a job to the end of the input, and measures from its first record.
func (b *bench) aggregate(
	ctx context.Context, id string, isSalted bool, cost time.Duration, want map[string]int64,
) (elapsed, cpu time.Duration, _ error) {
	var first sync.Once
	var began time.Time
	var mu sync.Mutex
	got, build := map[string]int64{}, hotkey.Plain
	if isSalted {
		build = hotkey.Salted
	}
	sum := aggregate.Sum(func(p hotkey.Payment) int64 {
		if cost > 0 {
			for spin := time.Now(); time.Since(spin) < cost; {
			}
		}
		return p.Cents
	})
	top := stream.New(id)
	payments := top.Stream(hotkey.Payments).Filter(func(hotkey.Payment) bool {
		first.Do(func() { began, cpu = time.Now(), proc.OwnCPU() })
		return true
	})
	output := stream.NewTopic(id+"-revenue", serde.String, serde.JSON[hotkey.Total]())
	build(payments, sum, time.Minute, time.Minute).FilterRecord(func(r stream.Record[string, hotkey.Total]) bool {
		mu.Lock()
		defer mu.Unlock()
		got[fmt.Sprint(r.Key, "@", r.Value.End.Add(-time.Minute).Unix())] = r.Value.Cents
		return true
	}).To(output)
	if err := b.createTopics(ctx, 4, output.Name); err != nil {
		return 0, 0, err
	}
	app, err := b.build(top, id, 2)
	if err == nil {
		err = app.RunUntilEnd(ctx)
	}
	if err == nil && !maps.Equal(got, want) {
		err = fmt.Errorf("the %d results differ from the %d expected ones", len(got), len(want))
	}
	return time.Since(began), proc.OwnCPU() - cpu, err
}
