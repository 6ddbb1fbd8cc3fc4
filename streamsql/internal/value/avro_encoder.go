package value

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
)

var avroTypes = map[Kind]string{
	Bool: `"boolean"`, Int: `"int"`, BigInt: `"long"`, Double: `"double"`,
	Date:        `{"type":"int","logicalType":"date"}`,
	Timestamp:   `{"type":"long","logicalType":"local-timestamp-micros"}`,
	TimestampTZ: `{"type":"long","logicalType":"timestamp-micros"}`,
}

func (t Type) isAvroDecimal() bool { return t.Kind == Numeric && t.Precision > 0 }

// AvroSchema returns the schema in which AppendAvro writes the values of t.
func (t Type) AvroSchema() string {
	name, ok := avroTypes[t.Kind]
	switch {
	case t.isAvroDecimal():
		name = fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, t.Precision, t.Scale)
	case !ok:
		name = `"string"`
	}
	return `["null",` + name + `]`
}

// AppendAvro appends a value of type t in Avro's binary encoding.
func AppendAvro(dst []byte, t Type, v Value) ([]byte, error) {
	if v.IsNull() {
		return binary.AppendVarint(dst, 0), nil
	}
	isTime := t.Kind == Date || t.Kind == Timestamp || t.Kind == TimestampTZ
	if (isTime || t.isAvroDecimal()) && !v.IsFinite() {
		return dst, fmt.Errorf("cannot write the value %s of type %s, because Avro has only finite values of that type; "+
			"in the view's query, use nullif to turn the value into NULL, or cast the column to text", v, t)
	}
	dst = binary.AppendVarint(dst, 1)
	switch t.Kind {
	case Bool:
		return append(dst, byte(v.n)), nil
	case Int, BigInt, Timestamp, TimestampTZ:
		return binary.AppendVarint(dst, v.n), nil
	case Date:
		return binary.AppendVarint(dst, v.n/Day), nil
	case Double:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Float())), nil
	case Text, JSONB:
		return appendAvroBytes(dst, v.s), nil
	}
	if !t.isAvroDecimal() {
		return appendAvroBytes(dst, appendBare(nil, v)), nil
	}
	v, err := FitNumeric(v, t)
	if err != nil {
		return dst, err
	}
	return appendAvroBytes(dst, twosComplement(v.bigAt(t.Scale))), nil
}

func appendAvroBytes[T string | []byte](dst []byte, data T) []byte {
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

func twosComplement(n *big.Int) []byte {
	if n.Sign() >= 0 {
		return n.FillBytes(make([]byte, n.BitLen()/8+1))
	}
	data := twosComplement(new(big.Int).Not(n))
	invert(data)
	return data
}
