package streamtest

import (
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// validate rejects options that no cluster can have.
func (o *options) validate() error {
	if o.workers < 1 {
		return fmt.Errorf("option Workers(%d): at least one worker is required", o.workers)
	}
	if o.format < 1 || o.format > repartition.Format {
		return fmt.Errorf("option RepartitionFormat(%d): the format must be 1 or 2", o.format)
	}
	fewest := o.partitions
	for _, n := range o.partitionOf {
		fewest = min(fewest, n)
	}
	if fewest < 1 {
		return fmt.Errorf("option Partitions(%d): a topic needs at least one partition", fewest)
	}
	return nil
}

// sourcesExist rejects a source topic that is Missing.
func (l *layout) sourcesExist() error {
	for topic := range l.opts.missing {
		if l.source(topic) != nil {
			return flow.NoTopic(topic)
		}
	}
	return nil
}
