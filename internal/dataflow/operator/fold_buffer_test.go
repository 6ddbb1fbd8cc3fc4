package operator

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

func TestBypassChoosesTheSmallerFormUntilTheNextTrial(t *testing.T) {
	for name, c := range map[string]struct {
		trial
		want flow.Combining
	}{
		"short trial":                {trial{100, 100, 9000, 1, 30}, flow.Buffered},
		"keys repeat":                {trial{1000, 100, 9000, 1, 30}, flow.Buffered},
		"large accumulators":         {trial{1000, 100, 90_000, 1, 30}, flow.Off},
		"unique keys, large records": {trial{1000, 900, 27_000, 1, 300}, flow.Single},
		"unique keys, small records": {trial{1000, 900, 27_000, 1, 20}, flow.Off},
	} {
		b := bypass{trial: c.trial}
		for range bypassPerTrial * c.records {
			b.decide()
			require.Equal(t, c.want, b.next(), name)
		}
		require.Equal(t, flow.Buffered, b.next(), name)
	}
}

// concatenating returns a Combine that joins values, and notes the length of each result.
func concatenating(lengths *[]int) (flow.Push[string, []byte], flow.Stateful, *flow.Context) {
	env := flow.NewEnv(0, 0, nil, []string{"combine"}, nil)
	push := Combine(env, CombineSpec[string, []byte, []byte]{
		Key:  serde.String,
		Add:  func(a, v []byte, _ bool) []byte { return append(a, v...) },
		Emit: func(a []byte, emit func([]byte)) { emit(a) },
		Next: func(_ *flow.Context, _ string, v []byte) { *lengths = append(*lengths, len(v)) },
	})
	return push, env.Stateful()[0], &flow.Context{Env: env}
}

func TestBufferReportsAndFreesItsMemory(t *testing.T) {
	push, buffer, c := concatenating(new([]int))
	for i := range 8000 {
		push(c, fmt.Sprint(i%2000), make([]byte, 256))
	}
	require.InEpsilon(t, 8000*256, buffer.Bytes(), 0.75)
	require.Greater(t, buffer.Bytes(), int64(8000*256))
	require.NoError(t, buffer.Flush(c, 0, 0))
	kept := buffer.Bytes()
	freed, err := buffer.Evict(1)
	require.NoError(t, err)
	require.Equal(t, kept, freed)
	require.Zero(t, buffer.Bytes())
}

func TestGrowingAccumulatorIsEmittedEarly(t *testing.T) {
	var lengths []int
	push, buffer, c := concatenating(&lengths)
	for range 10_000 {
		push(c, "hot", make([]byte, 100))
	}
	require.NoError(t, buffer.Flush(c, 0, 0))
	total := 0
	for _, n := range lengths {
		require.LessOrEqual(t, n, 2*maxFoldBytes)
		total += n
	}
	require.Equal(t, 10_000*100, total)
}
