package ingestion

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestPositionTopicIsAsDurableAsTheBrokersAllow(t *testing.T) {
	t.Parallel()
	const (
		durable    = "3 replicas, min.insync.replicas=2"
		replicated = "3 replicas"
		byDefault  = "-1 replicas"
	)
	for want, rejections := range map[string]map[string]*kerr.Error{
		durable:    nil,
		replicated: {durable: kerr.PolicyViolation},
		byDefault:  {durable: kerr.InvalidReplicationFactor, replicated: kerr.InvalidReplicationFactor},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			c := kafkatest.Fake(t, kfake.NumBrokers(3), kfake.SeedTopics(1, out))
			var created sync.Map
			c.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				req := r.(*kmsg.CreateTopicsRequest)
				topic, resp := req.Topics[0], req.ResponseKind().(*kmsg.CreateTopicsResponse)
				settings := fmt.Sprintf("%d replicas", topic.ReplicationFactor)
				for _, config := range topic.Configs {
					if config.Name == "min.insync.replicas" {
						settings += ", min.insync.replicas=" + *config.Value
					}
				}
				if rejection := rejections[settings]; rejection != nil {
					resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: topic.Topic, ErrorCode: rejection.Code}}
					return resp, nil, true
				}
				if !req.ValidateOnly {
					created.Store(topic.Topic, settings)
				}
				return nil, nil, false
			})
			drain(t, config(c.ListenAddrs()), (&server{size: 1}).add(1))
			got, _ := created.Load(name)
			require.Equal(t, want, got)
		})
	}
}
