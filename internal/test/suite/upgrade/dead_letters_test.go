package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/job"
)

// redriveAll does what streamrun dlq redrive does. It returns the number of redriven dead letters, and the doubts of the skipped ones.
func redriveAll(t *testing.T, addrs []string, force bool) (redriven int, doubts []string) {
	client := kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	actor, err := dlq.Begin(t.Context(), client, job.DeadLetters, dlq.Redriven)
	require.NoError(t, err)
	defer actor.End()
	require.NoError(t, actor.Each(t.Context(), func(l *dlq.Letter) error {
		switch {
		case l.Status != "":
			return nil
		case force:
			l.Force()
		case l.Doubt() != "":
			doubts = append(doubts, l.Doubt())
			return nil
		}
		return actor.Close(t.Context(), l, l.Record(job.DeadLetters))
	}))
	require.NoError(t, actor.Commit(t.Context()))
	return actor.Done, doubts
}

func TestDeadLettersOfEarlierVersions(t *testing.T) {
	fresh := newBroker(t, job.Jobs["letters"])
	produce(t, fresh, job.Input(0, job.Half))
	_, err := run(t, fresh, job.Letters(true), t.TempDir())
	require.NoError(t, err)

	for version, doubt := range map[string]string{
		"535911c": "it has no route", "c6150998": "remember would apply the record again", "4587dafa": "", "610407de": "",
	} {
		t.Run(version, func(t *testing.T) {
			dir, addrs := openFixture(t, "testdata/"+version+"-letters.tar.gz")
			process := func() {
				_, err := run(t, addrs, job.Letters(true), filepath.Join(dir, "state"))
				require.NoError(t, err)
			}
			redriven, _ := redriveAll(t, addrs, false)
			process()
			_, doubts := redriveAll(t, addrs, false)
			require.Equal(t, doubt == "", len(doubts) == 0, doubts)
			for _, text := range doubts {
				require.Contains(t, text, doubt)
			}
			if version == "c6150998" {
				require.Len(t, doubts, redriven/2, "the branch without a processor needs no consent")
			}
			redriveAll(t, addrs, true)
			process()
			require.Equal(t, results(t, fresh), results(t, addrs))
		})
	}
}
