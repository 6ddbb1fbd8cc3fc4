package operator

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
	"github.com/weirstream/weir/streamtest"
)

// skewedFilter processes each record as if on an instance whose clock shows the record's time.
type skewedFilter struct{ *ClockFilter }

func (f skewedFilter) Process(ctx *context, r record) error {
	return f.apply(ctx, r.Value, r.Time.UnixMilli())
}

func TestClockThatJumpsNeitherRepeatsNorLosesARetraction(t *testing.T) {
	in, out := stream.NewTopic("in", serde.String, changeSerde{}), stream.NewTopic("out", serde.String, changeSerde{})
	start, seed := time.Unix(1e9, 0), tier.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	from, until := plan.ClockCondition{Op: "<="}, plan.ClockCondition{Op: ">", Micros: -2e6}
	for _, conditions := range [][]plan.ClockCondition{{from}, {until}, {from, until}} {
		top := stream.New("skewed")
		UseSerdes(top)
		declare := NewClockFilter(&plan.ClockFilter{Conditions: conditions})
		top.Stream(in).Process("now", func(op *stream.Operator) skewedFilter { return skewedFilter{declare(op)} }).To(out)
		d := streamtest.New(t, top, streamtest.Clock(start))
		present, admitted := map[value.Value]int{}, map[value.Value]int{}
		count := func(copies map[value.Value]int, c Change) {
			for _, v := range c.Old {
				require.Positive(t, copies[v], "seed %d", seed)
				copies[v]--
			}
			for _, v := range c.New {
				copies[v]++
			}
		}
		sleep := func(p time.Duration) {
			d.Sleep(p)
			for _, c := range d.Values(out) {
				count(admitted, c)
			}
		}
		anyTime := func() time.Time { return start.Add(time.Duration(random.IntN(12)) * time.Second) }
		for range 300 {
			v := value.NewTimestamp(value.TimestampTZ, anyTime().UnixMicro())
			c := Change{New: value.Row{v}}
			if present[v] > random.IntN(3) {
				c = Change{Old: c.New}
			}
			count(present, c)
			d.Send(in, "key", c, anyTime())
			sleep(40 * time.Millisecond)
			require.LessOrEqual(t, admitted[v], present[v], "seed %d", seed)
		}
		sleep(3 * time.Second)
		for v, copies := range present {
			if conditions[len(conditions)-1] == until {
				copies = 0
			}
			require.Equal(t, copies, admitted[v], "seed %d", seed)
		}
	}
}
