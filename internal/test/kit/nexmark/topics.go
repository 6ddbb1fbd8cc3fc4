package nexmark

import (
	"strconv"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// topics holds the names and the format of a query's inputs and output.
type topics struct {
	prefix, out string
	json        bool
	toBinary    func(value []byte) ([]byte, error) // set by output, for JSON
}

func input[V any](t *topics, name string, binary serde.Serde[V]) stream.Topic[int64, V] {
	if t.json {
		return stream.NewTopic(t.prefix+"-"+name, decimalSerde{}, serde.JSON[V]())
	}
	return stream.NewTopic(t.prefix+"-"+name, serde.Int64, binary)
}

func output[K, V any](t *topics, keys serde.Serde[K], binary serde.Serde[V]) stream.Topic[K, V] {
	if !t.json {
		return stream.NewTopic(t.out, keys, binary)
	}
	values := serde.JSON[V]()
	t.toBinary = func(value []byte) ([]byte, error) {
		v, err := values.Decode(value)
		if err != nil {
			return nil, err
		}
		return binary.Append(nil, v)
	}
	return stream.NewTopic(t.out, keys, values)
}

type decimalSerde struct{}

func (decimalSerde) Append(dst []byte, n int64) ([]byte, error) {
	return strconv.AppendInt(dst, n, 10), nil
}

func (decimalSerde) Decode(src []byte) (int64, error) { return strconv.ParseInt(string(src), 10, 64) }

// A Side is a row of the lookup table of query 13. Its binary form is only the label.
type Side struct {
	ID    int64  `json:"id"`
	Label string `json:"label"`
}

type sideSerde struct{}

func (sideSerde) Append(dst []byte, s Side) ([]byte, error) { return append(dst, s.Label...), nil }

func (sideSerde) Decode(src []byte) (Side, error) { return Side{Label: string(src)}, nil }
