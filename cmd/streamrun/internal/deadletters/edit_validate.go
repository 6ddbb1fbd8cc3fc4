package deadletters

import (
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// validateEdit returns an error if the job could not decode the changed key or value of a dead letter. It accepts any
// edit if job is nil.
func validateEdit(job *describe.Topology, l *dlq.Letter, key, value []byte) error {
	if job == nil || l.Origin == nil {
		return nil
	}
	topic, ok := job.Topic(l.Origin.Topic)
	if !ok {
		return nil
	}
	types := topic.Takes
	if types == nil { // older job binaries report only the encodings
		types = &describe.InputFormat{}
	}
	check := func(what, encoding string, shape *describe.Shape, before, now []byte) error {
		if flow.Same(before, now) {
			return nil
		}
		err := fileimport.CheckDecodable(encoding, shape, now)
		if err == nil {
			return nil
		}
		return fmt.Errorf("topic %s, partition %d, offset %d: the job could not decode the %s %s: %w; nothing was changed; use "+
			"--force to write it anyway",
			l.Origin.Topic, l.Origin.Partition, l.Origin.Offset, what, cli.Brief(cli.Printable(now), 200), err)
	}
	return errors.Join(check("key", topic.Key, types.Key, l.Key, key), check("value", topic.Value, types.Value, l.Value, value))
}

// saveRejectedEdit writes a rejected value to a temporary file, so that the user does not have to retype it. It returns
// an error that names the file.
func saveRejectedEdit(value []byte) error {
	f, err := os.CreateTemp("", "streamrun-edited-")
	if err != nil {
		return err
	}
	_, err = f.Write(value)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return fmt.Errorf("your edit was saved; correct it and retry with --value-file %s", f.Name())
}
