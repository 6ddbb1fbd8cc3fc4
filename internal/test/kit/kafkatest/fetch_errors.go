package kafkatest

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// FetchErrors returns the result of a failed poll for each class of client.ClassifyFetch.
func FetchErrors(topic string) map[string]kgo.Fetches {
	ofPartition := func(err error) kgo.Fetches {
		return kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: topic, Partitions: []kgo.FetchPartition{{Err: err}}}}}}
	}
	return map[string]kgo.Fetches{
		"ignored":      kgo.NewErrFetch(context.Canceled),
		"no metadata":  kgo.NewErrFetch(kerr.SaslAuthenticationFailed),
		"retriable":    ofPartition(kerr.NotLeaderForPartition),
		"out of range": ofPartition(kerr.OffsetOutOfRange),
		"truncated":    ofPartition(&kgo.ErrDataLoss{Topic: topic}),
		"permanent":    ofPartition(kerr.TopicAuthorizationFailed),
	}
}
