package flights_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// trialOf returns a trial with the parameters of a.
func trialOf(a flights.Answer) trial {
	tr := trial{job: flights.Default, data: dataOf(a), partitions: int32(a.Partitions), partitionKey: a.PartitionKey}
	tr.job.Bound = minutes(a.BoundMin)
	if a.Windows == "tumbling" {
		tr.job.Grace = minutes(a.GraceMin)
		return tr
	}
	tr.job.SessionOf, tr.job.Gap, tr.job.SessionGrace = columns[a.Key], minutes(a.GapMin), minutes(a.GraceMin)
	return tr
}

func dataOf(a flights.Answer) string {
	if a.Data == "flights-2013.csv.gz" {
		return "full"
	}
	return "month"
}

func minutes(n int) time.Duration { return time.Duration(n) * time.Minute }

func (tr *trial) result(t *testing.T, a flights.Answer) flights.Tally {
	if a.Windows == "tumbling" {
		return tr.hours(t)
	}
	return tr.sessions(t)
}

// This test covers all configurations with the flights of January.
func TestMonthMatchesOracle(t *testing.T) {
	tier.Integration(t, "processes the month ten times")
	answers, err := flights.Answers()
	require.NoError(t, err)
	require.NotEmpty(t, answers)
	for i, a := range answers {
		if dataOf(a) == "full" {
			continue
		}
		t.Run(fmt.Sprintf("%02d-%s-%s-%d", i, a.Windows, a.Key, a.Partitions), func(t *testing.T) {
			tr := trialOf(a)
			tr.cfg.Workers = 1 + i%2
			tr.setUp(t, kafkatest.Fake(t).ListenAddrs())
			tr.load(t)
			tr.finish(t)
			require.Equal(t, a.Tally, tr.result(t, a))
		})
	}
}

// TestOnKafka runs the default job on a real broker.
func TestOnKafka(t *testing.T) {
	for _, workers := range []int{1, 2} {
		t.Run(fmt.Sprintf("%d-workers", workers), func(t *testing.T) {
			tr := trial{job: flights.Default, data: "month", partitions: 4, partitionKey: "flight"}
			tr.cfg.Workers = workers
			tr.setUp(t, kafkatest.Shared(t).Addrs())
			tr.load(t)
			tr.finish(t)
			requireAnswers(t, &tr)
		})
	}
}
