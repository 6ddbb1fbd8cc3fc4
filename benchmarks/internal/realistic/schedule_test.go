package realistic

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNoLoadInheritsTheStateOfAnother(t *testing.T) {
	s, err := parseSettings(flag.NewFlagSet("", flag.ContinueOnError), nil)
	require.NoError(t, err)
	require.Equal(t, [][]string{
		{jitLoad, warmUpLoad, idleLoad, backlogLoad}, {warmUpLoad, "20000"}, {warmUpLoad, "5000"}, {warmUpLoad, "500"},
	}, s.loadsByApplication(workload{writesState: true}))
	require.Equal(t, [][]string{{jitLoad, warmUpLoad, backlogLoad, "20000", "5000", "500", idleLoad}}, s.loadsByApplication(workload{}))

	s.loads = []string{"500"}
	require.Equal(t, [][]string{{jitLoad, warmUpLoad}, {warmUpLoad, "500"}}, s.loadsByApplication(workload{writesState: true}),
		"a rate has the same state whichever other loads are selected")
}

func TestHighRatesOfStateWritesSpanACompactionCycle(t *testing.T) {
	s := settings{steady: 5 * time.Second, compactionCycle: time.Minute}
	require.Equal(t, time.Minute, s.steadyTime(workload{writesState: true}, 20_000))
	require.Equal(t, s.steady, s.steadyTime(workload{writesState: true}, 5_000))
	require.Equal(t, s.steady, s.steadyTime(workload{}, 20_000))
	s.steady = time.Hour
	require.Equal(t, time.Hour, s.steadyTime(workload{writesState: true}, 20_000))
}
