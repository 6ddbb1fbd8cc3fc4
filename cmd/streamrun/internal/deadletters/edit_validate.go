package deadletters

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/letterjson"
	"github.com/weirstream/weir/internal/sink/dlq"
)

const nameTheJob = "specify the job instead of the topic, and put its own flags after --"

// encode returns the stored form of an edit. If the job could not decode that, it returns the text itself, and an error. job may be nil.
func (c *Contents) encode(job *describe.Topology, part dlq.Part, text []byte) (dlq.Encoded, error) {
	verbatim, stored := dlq.Encoded{Bytes: text}, c.parts[part]
	isBinary := !letterjson.IsVerbatim(stored.Shape.Encoding, stored.Bytes)
	switch typed, isTyped := c.typed[part]; {
	case typed.Problem != "":
		return verbatim, errors.New(typed.Problem)
	case isTyped:
		return typed.Edited, nil
	case !c.letter.IsInternal(part):
		return verbatim, checkSourceRecord(job, c.letter, part, text)
	case isBinary && letterjson.IsText(text):
		return verbatim, fmt.Errorf("its encoding is binary, and only a release with operator %s can convert JSON to that encoding, so "+
			"your edit cannot be stored; %s",
			c.letter.Operator, nameTheJob)
	}
	return verbatim, fileimport.CheckDecodable(stored.Shape.Encoding, nil, text)
}

// checkSourceRecord checks the key or value of a record from a source topic. It accepts any if job is nil.
func checkSourceRecord(job *describe.Topology, l *dlq.Letter, part dlq.Part, text []byte) error {
	if job == nil {
		return nil
	}
	topic, _ := job.Topic(l.Destination())
	types := cmp.Or(topic.Takes, &describe.InputFormat{}) // nil unless the job declares it as a source
	if part == dlq.Key {
		return fileimport.CheckDecodable(topic.Key, types.Key, text)
	}
	return fileimport.CheckDecodable(topic.Value, types.Value, text)
}

func undecodable(l *dlq.Letter, part dlq.Part, text []byte, cause error) error {
	where := "dead letter " + l.ID.String()
	if o := l.Origin; o != nil {
		where = fmt.Sprintf("topic %s, partition %d, offset %d", o.Topic, o.Partition, o.Offset)
	}
	return fmt.Errorf("%s: the job could not decode the %s %s: %w; nothing was changed; use --force to write it anyway",
		where, part, cli.Brief(cli.Printable(text), 200), cause)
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
