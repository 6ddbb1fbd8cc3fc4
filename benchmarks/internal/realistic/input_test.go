//weir:integration
package realistic

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestOrdersHaveTheDocumentedSizeAndSkew(t *testing.T) {
	const n = 20_000
	g, size, counts := newGenerator(), 0, map[int]int{}
	for range n {
		o := g.order(1_796_040_000_000)
		size += len(o.appendJSON(nil, 0))
		counts[o.customerNumber]++
	}
	require.InDelta(t, 330, size/n, 10)
	require.InEpsilon(t, 0.083*n, counts[0], 0.1)
	require.InEpsilon(t, 0.083*n/2, counts[1], 0.1)
}

func TestLatencyCountsFromTheRequestThatHeldTheRecord(t *testing.T) {
	for _, rate := range []string{"30", "500", "1234"} {
		in := newInput(workloads[0], settings{warmUp: 7, settle: time.Second, steady: time.Second}, []string{warmUpLoad, rate})
		p, start := in.phases[len(in.phases)-1], time.Now()
		now := start.Add(time.Hour)
		reader := &outputReader{}
		reader.begin(p, start, time.Second)
		var want []time.Duration
		n := p.first
		for i, batches := range p.requests {
			for _, b := range batches {
				for range b.records {
					reader.verify = func(_, _ []byte, _ int32) ([]int32, error) { return []int32{n}, nil }
					reader.check(&kgo.Record{}, now)
					n++
					if sent := time.Duration(i) * sendEvery; sent >= time.Second {
						want = append(want, time.Hour-sent)
					}
				}
			}
		}
		require.Equal(t, p.end, n)
		require.Len(t, want, p.rate)
		require.Equal(t, want, reader.latencies)
	}
}
