package rows

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A SagaReader decodes the progress rows in the changelog of a saga's store.
type SagaReader struct {
	node  *graph.Node
	codec graph.RowCodec // both variables have the same type
}

// NewSagaReader returns a reader for the coordinator n.
func NewSagaReader(n *graph.Node) (*SagaReader, error) {
	codec, err := n.Rows.Value(sagadef.ProgressVariable).Open()
	return &SagaReader{node: n, codec: codec}, err
}

// HoldsProgress reports whether a row key belongs to the progress of a saga.
func (*SagaReader) HoldsProgress(rowKey []byte) bool {
	variable, _, _ := bytes.Cut(rowKey, []byte{0})
	return string(variable) == sagadef.ProgressVariable || string(variable) == sagadef.TenantProgressVariable
}

// Read decodes a progress row that is no tombstone. key is the saga's encoded record key, and aliases rowKey.
func (s *SagaReader) Read(rowKey, value []byte) (key []byte, p sagadef.Progress, err error) {
	key, decoded, err := s.Decode(rowKey, value)
	if err != nil {
		return nil, p, err
	}
	return key, s.node.Saga.ProgressOf(decoded), nil
}

// Decode is like Read, but returns the whole row.
func (s *SagaReader) Decode(rowKey, value []byte) (key []byte, decoded any, err error) {
	k, err := parseKey(s.node, rowKey)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read row %q of store %s: %w", rowKey, s.node.Declared(), err)
	}
	r, err := parseRow(value)
	if err == nil {
		decoded, err = s.codec.Decode(r.payload)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the saga of key %q in store %s: %w", k.key, s.node.Declared(), err)
	}
	return k.key, decoded, nil
}

// A UsedIDEncoder encodes the rows that mark a saga's ID as used; see sagadef.UsedIDEntry.
type UsedIDEncoder struct{ key, entry, value graph.RowCodec }

// NewUsedIDEncoder returns an encoder for the coordinator n.
func NewUsedIDEncoder(n *graph.Node) (*UsedIDEncoder, error) {
	variable := n.Rows.Value(sagadef.SignalsVariable)
	key, keyErr := n.Rows.Key.Open()
	entry, entryErr := variable.Entry.Open()
	value, valueErr := variable.Open()
	return &UsedIDEncoder{key, entry, value}, errors.Join(keyErr, entryErr, valueErr)
}

// Encode returns the changelog record for the saga with a record key and an ID.
func (e *UsedIDEncoder) Encode(sagaKey, id string) (rowKey, row []byte, _ error) {
	const flags, time = 0, 0 // the variable has no TTL
	key, keyErr := e.key.Encode(sagaKey)
	entry, entryErr := e.entry.Encode(sagadef.UsedIDEntry(id))
	payload, valueErr := e.value.Encode([]byte{})
	rowKey = slices.Concat([]byte(sagadef.SignalsVariable), []byte{0}, lenprefix.Append(nil, key), entry)
	return rowKey, append([]byte{rowVersion, flags, time}, payload...), errors.Join(keyErr, entryErr, valueErr)
}
