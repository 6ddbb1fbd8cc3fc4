package measure

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// KeepSegments returns the options of brokers that neither delete nor compact segments, so that a topic grows by what is written to it.
func KeepSegments() []kafkatest.Option {
	return []kafkatest.Option{
		kafkatest.Set("log.initial.task.delay.ms=0"), kafkatest.Set("log.retention.check.interval.ms=86400000"),
		kafkatest.Set("log.cleaner.backoff.ms=86400000"),
	}
}

// StoredBytes returns the size of all replicas of a job's internal topics, and of its output. The job's topics start with prefix, and
// the internal ones are those that are neither the output nor among the inputs.
func StoredBytes(ctx context.Context, admin *kadm.Client, prefix, output string, inputs []string) (internal, out int64, err error) {
	brokers, err := admin.DescribeAllLogDirs(ctx, nil)
	if err != nil {
		return 0, 0, fmt.Errorf("cannot read the sizes of the topics: %w", err)
	}
	for _, dirs := range brokers {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if p.Topic == output {
				out += p.Size
			} else if strings.HasPrefix(p.Topic, prefix) && !slices.Contains(inputs, p.Topic) {
				internal += p.Size
			}
		})
	}
	return internal, out, nil
}
