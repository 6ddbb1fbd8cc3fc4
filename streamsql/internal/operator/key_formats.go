package operator

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// A KeyFormat reads the Kafka keys of a table.
type KeyFormat struct {
	// Raw checks a key and keeps its bytes. Streams and stores use it, because the bytes determine the partition of a restored row.
	Raw serde.Serde[string]
	// Text converts a key to the result of kafka_key(), by which rows are also looked up.
	Text serde.Serde[string]
}

// keyFormatOf treats the keys of a registry or an envelope as text, because their source has decoded them.
func keyFormatOf(t *plan.Table) KeyFormat {
	if t.KeyFormat == plan.Integer {
		return KeyFormat{rawIntegerKey{}, integerKey{}}
	}
	return KeyFormat{serde.String, serde.String}
}

// integerKey reads the keys of Java's IntegerSerializer and LongSerializer as decimal text.
type integerKey struct{}

// Describe makes streamrun load such keys as integers.
func (integerKey) Describe() string { return serde.Describe(serde.Int64) }

func (integerKey) Decode(src []byte) (string, error) {
	n, err := decodeInteger(src)
	return strconv.FormatInt(n, 10), err
}

// Append encodes a key to look up. That can be NULL or a fraction, which becomes a key that no row has.
func (integerKey) Append(dst []byte, text string) ([]byte, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && strconv.FormatInt(n, 10) == text {
		return serde.Int64.Append(dst, n)
	}
	return append(dst, 0), nil
}

type rawIntegerKey struct{ integerKey }

func (rawIntegerKey) Decode(src []byte) (string, error) {
	_, err := decodeInteger(src)
	return string(src), err
}

func (rawIntegerKey) Append(dst []byte, raw string) ([]byte, error) { return append(dst, raw...), nil }

func decodeInteger(src []byte) (int64, error) {
	switch len(src) {
	case 4:
		return int64(int32(binary.BigEndian.Uint32(src))), nil
	case 8:
		return int64(binary.BigEndian.Uint64(src)), nil
	}
	return 0, fmt.Errorf("key_format = 'integer' needs 4 or 8 bytes, not %d; for digits, use key_format = 'text'", len(src))
}
