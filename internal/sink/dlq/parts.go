package dlq

import (
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Part is an encoded key or value in a dead letter.
type Part string

// The parts of the record, and of the saved input of the failed operator. A computed result has its input as Value.
const (
	Key        Part = "key"
	Value      Part = "value"
	InputKey   Part = "input key"
	InputValue Part = "input value"
)

// An Encoded is the content of a Part.
type Encoded struct {
	Bytes []byte
	Shape shape.Shape // zero if it is unknown
}

// Parts returns Key, Value, and those parts of a saved input that are not null.
func (l *Letter) Parts() map[Part]Encoded {
	parts := map[Part]Encoded{Key: {Bytes: l.Key}, Value: {Bytes: l.Value}}
	in := l.Failure().Input
	if in == nil {
		return parts
	}
	key, value := InputKey, InputValue
	if l.IsResult() {
		key, value = Key, Value
	}
	if in.Key != nil {
		parts[key] = Encoded(*in.Key)
	}
	if in.Value != nil {
		parts[value] = Encoded(*in.Value)
	}
	parts[Value] = Encoded{l.Value, parts[Value].Shape}
	return parts
}

// Set replaces one of the Parts before Edit. The key of a saved input has chosen its task, and cannot be replaced.
func (l *Letter) Set(part Part, e Encoded) {
	switch part {
	case Key:
		l.Key = e.Bytes
		return
	case Value:
		l.Value, l.Omitted = e.Bytes, nil
		if !l.IsResult() {
			return
		}
		e.Bytes = nil // see flow.Failure.Carrier
	}
	f := l.Failure()
	f.Edited, f.Input.Value.Bytes = true, e.Bytes
	if e.Shape.Encoding != "" {
		f.Input.Value.Shape = e.Shape
	}
	l.Route = f.Encode()
}

// IsInternal reports whether Weir has encoded a part, rather than the producer of a source topic.
func (l *Letter) IsInternal(part Part) bool {
	if part == InputKey || part == InputValue || l.IsResult() {
		return true
	}
	topic := l.Destination()
	return flow.IsRepartitionTopic(l.App, topic) || flow.IsDatabaseLog(l.App, topic)
}
