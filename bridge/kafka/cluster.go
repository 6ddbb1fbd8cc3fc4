package kafka

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/stream"
)

// requestTimeout bounds the requests of one call, with the client's retries.
const requestTimeout = time.Minute

// A Cluster says how to connect to the other Kafka cluster. Nothing is inherited from stream.Config.
type Cluster struct {
	Brokers []string // seed brokers, as host:port

	// Client holds further options, such as kgo.DialTLSConfig and kgo.SASL. The bridge overrides those that concern offsets, isolation,
	// partitioning and acknowledgements, and rejects those that select topics, a group, transactions or writes without idempotence.
	// [To] writes uncompressed, unless kgo.ProducerBatchCompression is among them.
	Client []kgo.Opt
}

// creating serializes the creation of clients, which writes to the codecs inside the user's kgo.ProducerBatchCompression option.
var creating sync.Mutex

// newClient returns a client with defaults that the user's options override, and with required options that override those.
func (c Cluster) newClient(defaults []kgo.Opt, required ...kgo.Opt) (*client.Consumer, error) {
	if len(c.Brokers) == 0 || slices.Contains(c.Client, nil) {
		return nil, stream.Permanent(errors.New("Cluster.Brokers must not be empty, and Cluster.Client must not contain nil"))
	}
	common := []kgo.Opt{kgo.ClientID("weir-bridge"), kgo.MetadataMinAge(100 * time.Millisecond)}
	opts := slices.Concat(common, defaults, c.Client, required, []kgo.Opt{kgo.SeedBrokers(c.Brokers...)})
	creating.Lock()
	cl, err := client.NewConsumer(maxBatchBytes, opts...)
	creating.Unlock()
	if err != nil {
		return nil, stream.Permanent(fmt.Errorf("invalid option in Cluster.Client: %w", err))
	}
	if name := unsupportedOption(cl.Client); name != "" {
		cl.Close()
		return nil, stream.Permanent(fmt.Errorf("Cluster.Client must not contain kgo.%s; the bridge decides that itself", name))
	}
	return cl, nil
}

// unsupportedOption returns the name of an option that would break a guarantee and that no later option can undo, or "".
func unsupportedOption(cl *kgo.Client) string {
	for _, name := range []string{
		"ConsumerGroup", "ShareGroup", "TransactionalID", "ConsumeTopics", "ConsumePartitions", "ConsumeRegex", "DisableIdempotentWrite",
		"DefaultProduceTopicAlways", "AllowAutoTopicCreation",
	} {
		if value := reflect.ValueOf(cl.OptValue(name)); value.IsValid() && !value.IsZero() && (value.Kind() != reflect.Map || value.Len() > 0) {
			return name
		}
	}
	return ""
}

// describe returns the metadata of a topic. An error is permanent if only an operator can resolve it, except for a missing topic.
func describe(ctx context.Context, cl *kgo.Client, topic string) (kadm.TopicDetail, error) {
	if topic == "" {
		return kadm.TopicDetail{}, stream.Permanent(errors.New("the topic name is empty"))
	}
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, topic)
	if err == nil {
		err = topics[topic].Err
	}
	if err == nil && len(topics[topic].Partitions) == 0 {
		err = kerr.UnknownTopicOrPartition
	}
	return topics[topic], classify(err)
}

// classify makes an error permanent, and adds its remedy, if it concerns credentials, ACLs or the topic's name.
func classify(err error) error {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.ClusterAuthorizationFailed):
		return stream.Permanent(fmt.Errorf("%w; on that cluster, From needs the Read ACL on the topic, and To the Write ACL", err))
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism), errors.Is(err, kerr.IllegalSaslState):
		return stream.Permanent(fmt.Errorf("%w; correct kgo.SASL in Cluster.Client", err))
	case errors.Is(err, kerr.InvalidTopicException):
		return stream.Permanent(fmt.Errorf("%w; correct the topic's name", err))
	case errors.Is(err, kgo.ErrMaxDecompress):
		return stream.Permanent(err)
	}
	return err
}

// requireTopic makes the error for a missing topic permanent.
func requireTopic(err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return stream.Permanent(fmt.Errorf("%w; create the topic, or correct its name or Cluster.Brokers", err))
	}
	return err
}
