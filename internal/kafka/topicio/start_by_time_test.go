package topicio

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// write appends one offset for each step to the first partition. A step names a transactional producer, or "-" for none, and an action.
func (c cluster) write(steps []string) {
	producers := map[string]*kgo.Client{"-": kafkatest.NewClient(c.T, c.fake.ListenAddrs(), kgo.RecordPartitioner(kgo.ManualPartitioner()))}
	for _, step := range steps {
		name, action, _ := strings.Cut(step, ":")
		if producers[name] == nil {
			producers[name] = kafkatest.NewClient(c.T, c.fake.ListenAddrs(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.TransactionalID(name))
			require.NoError(c, producers[name].BeginTransaction())
		}
		if millis, ok := map[string]int64{"old": 99, "new": 100}[action]; ok {
			require.NoError(c, producers[name].ProduceSync(c.Context(), &kgo.Record{Topic: "log", Timestamp: time.UnixMilli(millis)}).FirstErr())
		} else {
			require.NoError(c, producers[name].EndTransaction(c.Context(), action == "commit"))
		}
	}
}

func TestSkipOlderFindsTheFirstRecentRecordThatIsNotAborted(t *testing.T) {
	for log, want := range map[string]int64{
		"-:new -:old":                                     0,
		"a:old a:commit -:old -:new -:old":                3,
		"a:old a:commit b:old b:commit":                   3,
		"a:old a:new a:abort b:old b:new b:commit -:old":  4,
		"a:new -:old -:new -:old a:commit":                0,
		"a:new -:old -:new -:old a:abort":                 2,
		"a:new -:old b:new -:old a:abort b:abort -:new":   4,
		"a:old -:old -:new":                               2,
		"-:old a:new -:old":                               1,
		"a:old a:commit b:new c:old b:abort":              4,
		"a:new a:new b:old a:commit b:new b:commit -:old": 0,
	} {
		t.Run(log, kafkatest.Simulated(func(t *testing.T) {
			c, steps, began := newCluster(t), strings.Fields(log), time.Now()
			c.write(steps)
			var offsets []int64
			starts := []TimedStart{{second, 100, 0, 0}, {first, 100, 0, int64(len(steps))}}
			require.NoError(t, SkipOlder(t.Context(), c.options(), starts, func(_ TimedStart, offset int64) { offsets = append(offsets, offset) }))
			require.Equal(t, []int64{0, want}, offsets)
			require.Less(t, time.Since(began), 10*time.Second, "it has waited for an open transaction")
		}))
	}
}
