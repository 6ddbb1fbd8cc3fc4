package client

import "github.com/twmb/franz-go/pkg/kgo"

// NewKgo returns a franz-go client with Weir's defaults, which opts override. Every Kafka client is created here.
func NewKgo(opts ...kgo.Opt) (*kgo.Client, error) {
	defaults := []kgo.Opt{
		kgo.ProducerBatchCompression(), // none; Azure Event Hubs rejects franz-go's default, Snappy
	}
	return kgo.NewClient(append(defaults, opts...)...)
}
