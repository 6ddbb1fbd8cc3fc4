package deadletters

import (
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/load"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// decodes returns an error if a letter gets a key or value which the job could not
// decode when it is sent back. Without a job, nobody knows.
func decodes(job *describe.Topology, l *dlq.Letter, key, value []byte) error {
	if job == nil || l.Origin == nil {
		return nil
	}
	topic, ok := job.Topic(l.Origin.Topic)
	if !ok {
		return nil
	}
	takes := topic.Takes
	if takes == nil { // a program of an older version, which tells the encodings only
		takes = &describe.Takes{}
	}
	hold := func(what, encoding string, shape *describe.Shape, before, now []byte) error {
		if flow.Same(before, now) {
			return nil
		}
		err := load.Decodes(encoding, shape, now)
		if err == nil {
			return nil
		}
		return fmt.Errorf("topic %s, partition %d, offset %d: the job could not decode the %s %s: %w; nothing was changed, "+
			"and --force writes it all the same",
			l.Origin.Topic, l.Origin.Partition, l.Origin.Offset, what, cli.Brief(cli.Printable(now), 200), err)
	}
	return errors.Join(hold("key", topic.Key, takes.Key, l.Key, key), hold("value", topic.Value, takes.Value, l.Value, value))
}

// keep saves what somebody has typed in an editor and would have to type again. It
// returns what to tell him.
func keep(value []byte) error {
	f, err := os.CreateTemp("", "streamrun-edited-")
	if err != nil {
		return err
	}
	_, err = f.Write(value)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return fmt.Errorf("what was typed is kept: mend it, and give --value-file %s", f.Name())
}
