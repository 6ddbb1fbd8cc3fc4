package deadletters

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileexport"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/job/letterjson"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// Contents holds the keys and values of a dead letter, with what is known of their types.
type Contents struct {
	letter *dlq.Letter
	parts  map[dlq.Part]dlq.Encoded
	typed  letterjson.Response // nil without the job's binary
}

// ContentsOf takes the encodings of an internal topic from a topology, which may be nil.
func ContentsOf(l *dlq.Letter, top *describe.Topology) *Contents {
	c := &Contents{letter: l, parts: l.Parts()}
	if top != nil {
		topic, _ := top.Topic(l.Destination())
		c.setTopicEncodings(topic.Key, topic.Value)
	}
	return c
}

func (c *Contents) isFromInternalTopic() bool {
	return c.letter.Origin != nil && c.letter.IsInternal(dlq.Value)
}

func (c *Contents) setTopicEncodings(key, value string) {
	if !c.isFromInternalTopic() {
		return
	}
	if flow.IsPartial(c.letter.Headers) { // it has the encoding of its store
		value = ""
	}
	for part, encoding := range map[dlq.Part]string{dlq.Key: key, dlq.Value: value} {
		e := c.parts[part]
		e.Shape.Encoding = encoding
		c.parts[part] = e
	}
}

// contents consults the job's binary, which also encodes the edits, or else the inventory.
func (a target) contents(cmd *cobra.Command, l *dlq.Letter, edits map[dlq.Part][]byte) (*Contents, error) {
	c := ContentsOf(l, a.Topology)
	if a.Job == nil && c.isFromInternalTopic() {
		if inv, _ := inspect.Inventory(cmd.Context(), a.Client, l.App); inv != nil { // otherwise the encodings stay unknown
			topic := inv.Topics[l.Origin.Topic]
			c.setTopicEncodings(topic.Key, topic.Value)
		}
	}
	needsTypes := c.isFromInternalTopic() || l.Failure().Input != nil
	if !needsTypes || a.Job == nil || !slices.Contains(a.Job.Job.Commands, letterjson.Command) {
		return c, nil
	}
	request, err := json.Marshal(letterjson.Request{Letter: l, Edits: edits})
	if err != nil {
		return c, err
	}
	var out bytes.Buffer
	if err := a.Job.Run(cmd.Context(), program.Invocation{
		Name: letterjson.Command, Env: a.Job.Values.Environ(), Flags: a.Job.Flags,
		In: bytes.NewReader(request), Out: &out, Err: cmd.ErrOrStderr(),
	}); err != nil {
		return c, err
	}
	lines := bytes.Split(bytes.TrimSpace(out.Bytes()), []byte("\n")) // the program may have printed some of its own
	return c, json.Unmarshal(lines[len(lines)-1], &c.typed)
}

// annotation matches the field in which serde.Lossless keeps its metadata.
var annotation = regexp.MustCompile(`^\{"\\u0000":"[^"]*",?`)

// text returns a part as JSON if Weir has given it a binary encoding, and otherwise as it is.
func (c *Contents) text(part dlq.Part) []byte {
	if text := c.typed[part].Text; text != nil {
		return text
	}
	e := c.parts[part]
	if e.Bytes != nil && e.Shape.Encoding != "" && !letterjson.IsVerbatim(e.Shape.Encoding, e.Bytes) {
		if text, err := fileexport.ToJSON(e.Shape.Encoding, e.Bytes); err == nil {
			return annotation.ReplaceAll(text, []byte("{"))
		}
	}
	return e.Bytes
}

// Printable returns a part for display.
func (c *Contents) Printable(part dlq.Part) string {
	if part == dlq.Value && c.letter.LacksValue() {
		return fmt.Sprintf("(%d bytes, which did not fit into the dead letter)", c.letter.Omitted.Bytes)
	}
	return cli.Printable(c.text(part))
}

// decoded returns the JSON of the parts that Weir has encoded.
func (c *Contents) decoded() map[dlq.Part]json.RawMessage {
	decoded := map[dlq.Part]json.RawMessage{}
	for part, e := range c.parts {
		switch text := c.text(part); {
		case !c.letter.IsInternal(part) || text == nil || !letterjson.IsText(text):
		case json.Valid(text) && e.Shape.Encoding != "string":
			decoded[part] = text
		default:
			decoded[part], _ = json.Marshal(string(text)) // a string cannot fail
		}
	}
	return decoded
}
