//weir:integration
package main

import (
	"encoding/binary"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

type output struct {
	key   int
	value []byte
}

func stepped(n int, steps byte) output {
	value := inputRecord(n).Value
	value[stepsAt] = steps
	return output{n, value}
}

func counted(group int, count uint64) output {
	return output{group, binary.BigEndian.AppendUint64(nil, count)}
}

func TestLedgerAcceptsOnlyExactOutput(t *testing.T) {
	for name, c := range map[string]struct {
		job     job
		outputs []output // of two records
		want    error
	}{
		"any order":           {mapJob, []output{stepped(1, 1), stepped(0, 1)}, nil},
		"missing":             {mapJob, []output{stepped(1, 1)}, errMissing},
		"repeated":            {mapJob, []output{stepped(0, 1), stepped(1, 1), stepped(1, 1)}, errRepeated},
		"unchanged":           {mapJob, []output{stepped(0, 1), stepped(1, 0)}, errWrong},
		"value of another":    {mapJob, []output{stepped(0, 1), {1, stepped(0, 1).value}}, errWrong},
		"empty":               {mapJob, []output{{0, nil}}, errWrong},
		"never sent":          {mapJob, []output{stepped(2, 1)}, errWrong},
		"all steps":           {sagaJob, []output{stepped(0, 4), stepped(1, 4)}, nil},
		"skipped step":        {sagaJob, []output{stepped(0, 4), stepped(1, 3)}, errWrong},
		"counts":              {countJob, []output{counted(0, 1), counted(1, 1)}, nil},
		"missing count":       {countJob, []output{counted(0, 1)}, errMissing},
		"repeated count":      {countJob, []output{counted(0, 1), counted(1, 1), counted(1, 1)}, errRepeated},
		"counted twice":       {countJob, []output{counted(0, 1), counted(1, 2)}, errWrong},
		"count of wrong size": {countJob, []output{{0, []byte{1}}}, errWrong},
	} {
		l := newLedger(c.job)
		l.add(2, time.Now())
		for _, o := range c.outputs {
			l.check([]byte(strconv.Itoa(o.key)), o.value, time.Now())
		}
		require.ErrorIs(t, l.await(t.Context(), 0), c.want, name)
	}
}

func TestCountEndsTheLatencyOfAllRecordsThatItIncludes(t *testing.T) {
	l, start := newLedger(countJob), time.Now()
	l.add(groups, start)
	l.add(1, start.Add(3*time.Millisecond))
	l.check([]byte("0"), counted(0, 2).value, start.Add(5*time.Millisecond))
	for group := 1; group < groups; group++ {
		l.check([]byte(strconv.Itoa(group)), counted(group, 1).value, start.Add(4*time.Millisecond))
	}
	require.NoError(t, l.await(t.Context(), 0))
	latencies := l.latencies(groups + 1)
	require.Equal(t, []time.Duration{2 * time.Millisecond, 5 * time.Millisecond}, []time.Duration{latencies[0], latencies[groups]})
}
