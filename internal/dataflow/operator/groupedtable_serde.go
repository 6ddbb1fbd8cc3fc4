package operator

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/serde"
)

// GroupSerde encodes groups:
//
//	varint rows | value
//	extendedGroup | varint rows | varint failed | uvarint length | extra | [value, if there are rows]
type GroupSerde[A any] struct{ Value serde.Serde[A] }

// extendedGroup is an invalid varint, so no row of the short form begins with it.
const extendedGroup = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02"

// Append implements serde.Serde.
func (s GroupSerde[A]) Append(dst []byte, g Group[A]) ([]byte, error) {
	if g.Rows > 0 && g.Failed == 0 && g.Extra == "" {
		return s.Value.Append(binary.AppendVarint(dst, g.Rows), g.Value)
	}
	dst = binary.AppendVarint(binary.AppendVarint(append(dst, extendedGroup...), g.Rows), g.Failed)
	dst = append(binary.AppendUvarint(dst, uint64(len(g.Extra))), g.Extra...)
	if g.Rows <= 0 {
		return dst, nil
	}
	return s.Value.Append(dst, g.Value)
}

// Decode implements serde.Serde.
func (s GroupSerde[A]) Decode(src []byte) (g Group[A], err error) {
	e, ok := parseGroup(src)
	if !ok {
		return g, errors.New("truncated row in a grouped table's store")
	}
	if g.Rows, g.Failed, g.Extra = e.rows, e.failed, string(e.extra); e.value != nil {
		g.Value, err = s.Value.Decode(e.value)
	}
	return g, err
}

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (s GroupSerde[A]) Describe() string { return "group of " + serde.Describe(s.Value) }

type encodedGroup struct {
	rows, failed int64
	extra, value []byte // value is nil in a group without rows
}

func parseGroup(src []byte) (g encodedGroup, ok bool) {
	src, extended := bytes.CutPrefix(src, []byte(extendedGroup))
	n := 0
	if g.rows, n = binary.Varint(src); n <= 0 {
		return g, false
	}
	if src = src[n:]; !extended {
		g.value = src
		return g, true
	}
	if g.failed, n = binary.Varint(src); n <= 0 {
		return g, false
	}
	if g.extra, src, ok = lenprefix.Cut(src[n:]); g.rows > 0 {
		g.value = src
	}
	return g, ok
}

// ValueIn returns the encoded aggregate within an encoded Group.
func ValueIn(group []byte) []byte { return encodedAggregate(group) }

// encodedAggregate strips the row count from an encoded Group, so that a change of the count alone emits no update. It
// returns nil for rows that only record failures.
func encodedAggregate(group []byte) []byte {
	if g, ok := parseGroup(group); ok {
		return g.value
	}
	return group
}
