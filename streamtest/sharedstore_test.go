package streamtest_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A rater writes each key's latest value to a shared store, which a pricer reads and increments.
type rater struct{ rates *state.Map[string, int64] }

func (r *rater) Process(_ *stream.Context[int64], rec stream.Record[string, int64]) error {
	r.rates.Put(rec.Key, rec.Value)
	if rec.Value == 13 {
		return fmt.Errorf("no rate")
	}
	return nil
}

type pricer struct {
	rates *state.Map[string, int64]
	seen  *state.Value[int64]
}

func (p *pricer) Process(ctx *stream.Context[int64], rec stream.Record[string, int64]) error {
	rate, _ := p.rates.Get(rec.Key)
	n, _ := p.seen.Get()
	p.seen.Set(n + 1)
	p.rates.Put(rec.Key, rate+1)
	if rec.Value == 13 {
		return fmt.Errorf("no price")
	}
	ctx.Emit(rate*rec.Value + 1000*n)
	return nil
}

func rated(async bool) *stream.Topology {
	top := stream.New("app")
	rates := top.SharedMap[string, int64]("rates")
	top.Stream(other, stream.OnError(stream.Skip())).
		Process("rater", func(op *stream.Operator) *rater { return &rater{op.Shared(rates)} }).To(late)
	orders := top.Stream(in, stream.OnError(stream.Skip()))
	if async { // the other topic's records must not overtake pending calls
		orders = orders.MapAsync(3, asyncIdentity)
	}
	orders.Process("pricer", func(op *stream.Operator) *pricer {
		return &pricer{op.Shared(rates), op.Value[int64]("seen")}
	}).To(out)
	return top
}

// TestModelOfSharedMaps compares processors that share a store with a model.
func TestModelOfSharedMaps(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 22))
		d := streamtest.New(t, rated(seed%2 == 0), newRunConfig(rng).options(1, seed)...)
		rates, seen, want := map[string]int64{}, map[string]int64{}, []string{}
		for i := range int64(1 + rng.IntN(30)) {
			if rng.IntN(8) == 0 {
				restart(d, rng.IntN(rescale+4))
			}
			key, n := aKey(rng.IntN(3)), rng.Int64N(14)
			if rng.IntN(2) == 0 {
				d.Send(other, key, n, at(i))
				if n != 13 {
					rates[key] = n
				}
				continue
			}
			d.Send(in, key, n, at(i))
			if n != 13 {
				want = append(want, line(key, rates[key]*n+1000*seen[key], false, at(i)))
				rates[key]++
				seen[key]++
			}
		}
		require.Equal(t, want, plain(d.Received(out)), "seed %d", seed)
		kept := map[string]int64{}
		for k, v := range d.Store[string, int64]("rates") {
			kept[k] = v
		}
		require.Equal(t, rates, kept, "seed %d", seed)
	}
}
