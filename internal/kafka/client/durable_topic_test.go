package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestDurableTopicKeepsAHigherDefault(t *testing.T) {
	for byDefault, want := range map[int16]int{1: 3, 5: 5} {
		c := kafkatest.Fake(t, kfake.NumBrokers(5))
		c.ControlKey(kmsg.CreateTopics.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			req := r.(*kmsg.CreateTopicsRequest)
			resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
			resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "state", NumPartitions: 1, ReplicationFactor: byDefault}}
			return resp, nil, req.ValidateOnly
		})
		admin := kadm.NewClient(kafkatest.NewClient(t, c.ListenAddrs()))
		_, err := client.CreateDurableTopic(t.Context(), admin, 1, -1, nil, "state")
		require.NoError(t, err)
		topics, err := admin.ListTopics(t.Context(), "state")
		require.NoError(t, err)
		require.Equal(t, want, topics["state"].Partitions.NumReplicas())
	}
}
