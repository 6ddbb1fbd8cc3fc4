// Package letterjson converts between JSON and the keys and values that Weir has encoded in a dead letter. It runs in the job's binary,
// which has their types.
package letterjson

import (
	"encoding/json"
	"errors"
	"io"
	"reflect"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// Command is the name of the job command that calls Run.
const Command = "dead-letter"

// A Request asks for the text of a dead letter's parts, and for the encoding of the edited ones.
type Request struct {
	Letter *dlq.Letter
	Edits  map[dlq.Part][]byte
}

// A Response has an entry for each part whose type the job knows.
type Response map[dlq.Part]Converted

// Converted is the outcome for one part.
type Converted struct {
	Text    []byte      // of the stored part; nil if it is null or undecodable
	Edited  dlq.Encoded // if there was an edit
	Problem string      // why that edit is invalid
}

// Run reads a Request and writes its Response.
func Run(p *graph.Plan, in io.Reader, out io.Writer) error {
	var r Request
	if err := json.NewDecoder(in).Decode(&r); err != nil {
		return err
	}
	response := Response{}
	for part, stored := range r.Letter.Parts() {
		if c := codecOf(p, r.Letter, part); c != nil {
			response[part] = c.convert(stored.Bytes, r.Edits[part])
		}
	}
	return json.NewEncoder(out).Encode(response)
}

// codecOf returns nil for a part from a source topic, and if the job no longer has the topic or operator.
func codecOf(p *graph.Plan, l *dlq.Letter, part dlq.Part) *codec {
	isKey, topic := part == dlq.Key || part == dlq.InputKey, l.Destination()
	if l.App != p.App {
		return nil
	}
	if part == dlq.InputKey || part == dlq.InputValue || l.IsResult() {
		f := l.Failure()
		start := p.RouteTo(topic, f.FailureSite, &f.Input.At).Start
		if start < 0 {
			return nil
		}
		return inputCodec(p, p.Nodes[start].Inputs[f.Input.Port], isKey)
	}
	for _, n := range p.Nodes {
		switch {
		case n.Kind == graph.Database && p.ChangelogTopic(n) == topic:
			return inputCodec(p, n.Inputs[0], isKey)
		case n.Kind != graph.RepartitionSource || p.RepartitionTopic(n) != topic:
		case isKey:
			return rowCodec(n.Rows.Key, nil)
		case flow.IsPartial(l.Headers) && n.Twin.ValueMerger == nil:
			return partialCodec(p, l)
		default:
			return rowCodec(n.Rows.Values[0], n)
		}
	}
	return nil
}

// inputCodec returns the codec of the keys or values of a flow.Push type, which may be nil.
func inputCodec(p *graph.Plan, push reflect.Type, isKey bool) *codec {
	if push == nil {
		return nil
	}
	t := push.In(2)
	if isKey {
		t = push.In(1)
	}
	c, err := p.Codec(t)
	if err != nil {
		return nil
	}
	return &codec{of: t, shape: shape.Of(t, c.Serde()), decode: c.Decode, encode: c.Encode}
}

func rowCodec(t *graph.RowType, reader *graph.Node) *codec {
	if t == nil {
		return nil
	}
	c, _ := t.Open() // Build has checked the serde
	return &codec{of: t.Type, shape: t.Shape(), decode: c.Decode, encode: c.Encode, reader: reader}
}

// partialCodec returns the codec of a partial aggregate, which has the type of its store.
func partialCodec(p *graph.Plan, l *dlq.Letter) *codec {
	stamp, _, _ := flow.ParsePartial(l.Headers)
	for _, n := range p.Nodes {
		if n.Store != nil && n.PartialID() == stamp.PartialID {
			return rowCodec(n.Rows.Value(""), nil)
		}
	}
	return nil
}

// convert shows a stored part, and encodes edit unless that is nil.
func (c *codec) convert(stored, edit []byte) (out Converted) {
	value, wrap := c.unwrap(stored)
	out.Text = c.text(value)
	if edit == nil {
		return out
	}
	if c.isEncoded(edit) {
		out.Edited = dlq.Encoded{Bytes: edit, Shape: c.shape}
		return out
	}
	encoded, err := c.fromText(value, edit)
	if err == nil {
		encoded, err = wrap(encoded)
	}
	if err != nil {
		out.Problem = err.Error()
	}
	out.Edited = dlq.Encoded{Bytes: flow.Bytes(encoded), Shape: c.shape}
	return out
}

// unwrap returns the user's value in a record, and a function that replaces it. In the change of a table, that is the new row if there is
// one. The old row must stay, because it is what the aggregate contains.
func (c *codec) unwrap(stored []byte) (value []byte, wrap func([]byte) ([]byte, error)) {
	if c.reader == nil || c.reader.Rows.Wrapper == graph.Unwrapped {
		return stored, func(edited []byte) ([]byte, error) { return edited, nil }
	}
	left := 0
	_, err := rows.RewriteRecord(c.reader, stored, func(v []byte) ([]byte, error) {
		value = v
		left++
		return v, nil
	})
	return value, func(edited []byte) ([]byte, error) {
		if err != nil || left == 0 {
			return nil, errors.New("the record holds no row of its table")
		}
		return rows.RewriteRecord(c.reader, stored, func(v []byte) ([]byte, error) {
			if left--; left == 0 {
				return edited, nil
			}
			return v, nil
		})
	}
}

// isEncoded reports whether an edit is binary data that the job can decode as it is.
func (c *codec) isEncoded(edit []byte) bool {
	if IsText(edit) {
		return false
	}
	value, _ := c.unwrap(edit)
	_, err := c.valueOf(value)
	return value != nil && err == nil
}
