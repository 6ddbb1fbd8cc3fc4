package hotkey

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

func TestSaltedResultsEqualPlainOnes(t *testing.T) {
	sum, start := aggregate.Sum(func(p Payment) int64 { return p.Cents }), time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for _, size := range []time.Duration{time.Minute, 150 * time.Second} {
		streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
			seed := tier.Seed(t)
			var results [2][]string
			var late [2]int64
			for i, build := range []func(stream.Stream[string, Payment], Sum, time.Duration, time.Duration) stream.Stream[string, Total]{
				Plain, Salted,
			} {
				top, random := stream.New("revenue"), rand.New(rand.NewPCG(seed, 0))
				build(top.Stream(Payments, stream.Watermarks(watermark.Bounded(30*time.Second))), sum, size, time.Minute).To(Revenue)
				d := streamtest.New(t, top, vary)
				for n := range 40 {
					at := start.Add(time.Duration(10*n-random.IntN(25)) * time.Second)
					if n == 38 {
						at = start // late for all its windows
					}
					d.Send(Payments, fmt.Sprint(n), Payment{fmt.Sprint("merchant", random.IntN(12)/10), random.Int64N(1000)}, at)
				}
				d.Finish()
				for _, r := range d.Received(Revenue) {
					results[i] = append(results[i], fmt.Sprint(r.Key, r.Time, r.Value))
				}
				for _, n := range d.Drops() {
					late[i] += n
				}
			}
			require.NotEmpty(t, results[0])
			require.ElementsMatch(t, results[0], results[1])
			require.Equal(t, late[0], late[1])
		})
	}
}
