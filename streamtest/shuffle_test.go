package streamtest_test

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// shuffle runs Shuffle on the values of topic out and returns its failure report, or "".
func shuffle(t *testing.T, top func() *stream.Topology, input func(*streamtest.Input), opts ...streamtest.Option) string {
	results := func(d *streamtest.Driver) any { return d.Values(out) }
	return streamtest.Failure(t, func(t testing.TB) {
		streamtest.Shuffle(t, top, input, results, append(opts, streamtest.Cases(40))...)
	})
}

// sendAll returns an input with four records per topic.
func sendAll(topics ...stream.Topic[string, int64]) func(*streamtest.Input) {
	return func(input *streamtest.Input) {
		for i := range int64(4) {
			for n, topic := range topics {
				input.Send(topic, "a", 10*int64(n)+i, at(i))
			}
		}
	}
}

// buggyTopologies lists topologies with one bug each, and the expected parts of their reports.
var buggyTopologies = map[string]struct {
	top    func() *stream.Topology
	topics []stream.Topic[string, int64]
	opts   []streamtest.Option
	want   []string
}{
	"order": {
		top: func() *stream.Topology {
			top := stream.New("app")
			newer, stale := top.Stream(in).Merge(top.Stream(other)).LatestVersion("greatest", func(n int64) int64 { return n })
			newer.To(out)
			stale.To(late)
			return top
		},
		topics: []stream.Topic[string, int64]{in, other},
		want: []string{
			"depend on record order;", "  1. in/0 a: 1 @ 1970-01-01 00:00:00.001\n  2. other/0 a: 12 @",
			"in this order, the results are\n  1\n  12\nbut with the schedule 2, 1, they are\n  12\n",
		},
	},
	"duplicates": {
		top: passThrough, topics: []stream.Topic[string, int64]{in}, opts: []streamtest.Option{streamtest.Duplicates()},
		want: []string{"depend on duplicate records;", "  1. in/0 a: ", "but with the schedule 1, a resend of the last 1 " +
			"records of in/0, they are\n"},
	},
	"restarts": {
		top: func() *stream.Topology {
			top := stream.New("app")
			top.Stream(in).Process("forgetful", func(*stream.Operator) *volatileSum { return &volatileSum{} }).To(out)
			return top
		},
		topics: []stream.Topic[string, int64]{in},
		want:   []string{"depend on restarts;", "  1. in/0 a: ", "  2. in/0 a: ", "but with the schedule 1, a "},
	},
}

// volatileSum wrongly keeps its state in a field instead of a store.
type volatileSum struct{ sum int64 }

func (f *volatileSum) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	f.sum += r.Value + 1
	ctx.Emit(f.sum)
	return nil
}

// The report names the cause, lists a minimal input, and gives a seed that reproduces it.
func TestShuffleReportsMinimalCase(t *testing.T) {
	for name, c := range buggyTopologies {
		t.Run(name, func(t *testing.T) {
			report := shuffle(t, c.top, sendAll(c.topics...), c.opts...)
			for _, want := range c.want {
				require.Contains(t, report, want)
			}
			seed := regexp.MustCompile(`replay with STREAMTEST_SEED=(\d+) go test -run '\^` + t.Name() + `\$'`).FindStringSubmatch(report)
			require.NotNil(t, seed, report)
			t.Setenv("STREAMTEST_SEED", seed[1])
			require.Equal(t, report, shuffle(t, c.top, sendAll(c.topics...), c.opts...))
		})
	}
}

// Then makes an order-dependent stream-table join deterministic.
func TestShuffleRespectsThen(t *testing.T) {
	looksUp := func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).JoinTable(top.Table(other), func(a, b int64) int64 { return 100*a + b }).To(out)
		return top
	}
	input := func(part func(*streamtest.Input)) func(*streamtest.Input) {
		return func(input *streamtest.Input) {
			sendAll(other)(input)
			part(input)
			sendAll(in)(input)
		}
	}
	require.Contains(t, shuffle(t, looksUp, input(func(*streamtest.Input) {})), "depend on record order")
	require.Empty(t, shuffle(t, looksUp, input((*streamtest.Input).Then)))
}

func TestShuffleRejectsInvalidInputAndSeed(t *testing.T) {
	report := shuffle(t, passThrough, sendAll(other))
	require.Contains(t, report, "the input fails even in its original order: streamtest: the topology does not read topic other")
	t.Setenv("STREAMTEST_SEED", "x")
	require.Contains(t, shuffle(t, passThrough, sendAll(in)), `STREAMTEST_SEED is "x": it must be a positive integer`)
}

// Every valid interleaving is generated exactly once.
func TestInputPermutations(t *testing.T) {
	parts := [][][]int{{{0, 2, 3}, {1, 4}, {5}}, {{6}}, {{7, 8}, {9}}}
	count, order := streamtest.Orders(parts)
	require.EqualValues(t, 60*3, count.Int64()) // 6! / (3! 2! 1!), and 3! / (2! 1!)
	seen := map[string]bool{}
	for i := range count.Int64() {
		steps := order(big.NewInt(i))
		seen[fmt.Sprint(steps)] = true
		require.Len(t, steps, 10)
		require.Equal(t, 6, steps[6])
		for _, part := range parts {
			for _, queue := range part {
				require.Equal(t, queue, slices.DeleteFunc(slices.Clone(steps), func(s int) bool { return !slices.Contains(queue, s) }))
			}
		}
	}
	require.Len(t, seen, 180)
}
