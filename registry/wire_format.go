package registry

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// A payload is preceded by a zero byte and a big-endian schema ID, or by a one byte and a GUID. The engine moves a prefix
// that was sent in a record header before the payload.
const (
	idMagic, idEnd     = 0, 5
	guidMagic, guidEnd = 1, 17
)

// A schemaID identifies a writer schema by its number or its GUID.
type schemaID struct {
	number int
	guid   [16]byte
	isGUID bool
}

// String returns the ID as it appears in the registry's URLs.
func (id schemaID) String() string {
	if g := id.guid; id.isGUID {
		return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
	}
	return strconv.Itoa(id.number)
}

// prefix returns the bytes that precede the payloads of the schema.
func (id schemaID) prefix() string {
	if id.isGUID {
		return string(append([]byte{guidMagic}, id.guid[:]...))
	}
	return string(binary.BigEndian.AppendUint32([]byte{idMagic}, uint32(id.number)))
}

// cutSchemaID splits a key or value into its schema ID and the remaining bytes.
func cutSchemaID(src []byte) (id schemaID, rest []byte, err error) {
	switch {
	case len(src) >= idEnd && src[0] == idMagic:
		return schemaID{number: int(binary.BigEndian.Uint32(src[1:]))}, src[idEnd:], nil
	case len(src) >= guidEnd && src[0] == guidMagic:
		return schemaID{guid: [16]byte(src[1:]), isGUID: true}, src[guidEnd:], nil
	}
	return id, nil, fmt.Errorf("registry: cannot decode the input: %d bytes starting with % #x "+
		"are not in schema registry wire format: expected magic byte 00 and a schema ID, or a schema ID header; "+
		"if the producer does not use a schema registry, use a plain serde such as serde.JSON", len(src), src[:min(len(src), idEnd)])
}

// confluentHeaders gives serdes the method by which the engine finds schema IDs in record headers.
type confluentHeaders struct{}

// SchemaIDHeader returns the name of the record header that may hold the prefix of a key or a value.
func (confluentHeaders) SchemaIDHeader(key bool) string {
	if key {
		return "__key_schema_id"
	}
	return "__value_schema_id"
}
