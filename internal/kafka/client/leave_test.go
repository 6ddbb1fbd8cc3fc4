package client

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kafkatest"
)

// A client that is closed does not wait for what its group never answers. An embedded broker forgets the join of a member that leaves
// meanwhile, and Kafka its sync; one that is gone answers neither.
func TestCloseWithoutAnAnswer(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.JoinGroup, kmsg.SyncGroup} {
		t.Run(key.Name(), func(t *testing.T) {
			t.Parallel()
			cluster := kafkatest.Fake(t)
			addrs := cluster.ListenAddrs()
			for _, topic := range []string{"in", "out"} {
				kafkatest.CreateTopic(t, addrs, topic, 1, nil)
			}
			asked, closed := make(chan struct{}), make(chan struct{})
			ask := sync.OnceFunc(func() { close(asked) })
			cluster.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
				cluster.KeepControl()
				ask()
				cluster.SleepControl(func() { <-closed })
				return nil, nil, false
			})
			defer close(closed)
			c := connect(t, addrs, kadm.NewClient(kafkatest.NewClient(t, addrs)), func(map[string][]int32) {}, "in")
			<-asked
			began := time.Now()
			c.Close()
			require.Less(t, time.Since(began), 20*time.Second, "the client beneath gives a join up after 40 s, and a sync after 30 s")
		})
	}
}
