package registry

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"sync"
)

// The size of the JSON is limited in proportion to the payload, because a few bytes of Avro can declare billions of nulls.
const (
	baseConvertedBytes = 1 << 20
	maxExpansion       = 1000
	maxConvertedBytes  = 64 << 20
)

// A converter consumes one value from a conversion's input and writes it as JSON.
type converter func(c *conversion)

// A conversion is the state of converting one payload to JSON. It keeps the first error, after which its output is meaningless.
type conversion struct {
	in    []byte // the unread part of the payload
	out   []byte
	limit int // of len(out)
	depth int // open objects and arrays
	err   error
}

var conversions = sync.Pool{New: func() any { return new(conversion) }}

func (convert converter) decode(src []byte) (json.RawMessage, error) {
	text, rest, err := convert.decodeFirst(src)
	if err == nil && len(rest) > 0 {
		return nil, fmt.Errorf("%d unexpected bytes after the value", len(rest))
	}
	return text, err
}

// decodeFirst converts the value at the start of src.
func (convert converter) decodeFirst(src []byte) (text, rest []byte, err error) {
	c := conversions.Get().(*conversion)
	c.in = src
	c.limit = int(min(baseConvertedBytes+maxExpansion*int64(len(src)), maxConvertedBytes))
	convert(c)
	if c.ok() {
		text = bytes.Clone(c.out)
	}
	rest, err = c.in, c.err
	if cap(c.out) <= baseConvertedBytes {
		*c = conversion{out: c.out[:0]}
		conversions.Put(c)
	}
	return text, rest, err
}

func (c *conversion) failf(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

// ok reports whether the conversion may continue. Every loop calls it, which enforces the size limit.
func (c *conversion) ok() bool {
	if len(c.out) > c.limit {
		c.failf("the value takes more than %d bytes as JSON", c.limit)
	}
	return c.err == nil
}

// failedIn adds the name of an enclosing field to the error.
func (c *conversion) failedIn(field string) {
	const maxNamedDepth = 10 // keeps the message short for recursive types
	if c.depth <= maxNamedDepth {
		c.err = fieldErrorf(field, "%w", c.err)
	}
	c.depth--
}

// open starts an object or array, and reports whether the conversion may continue. If so, close or failedIn must follow.
func (c *conversion) open(bracket byte) bool {
	if c.depth == maxJSONDepth {
		c.failf("the value is nested deeper than %d levels", maxJSONDepth)
	}
	if c.err != nil {
		return false
	}
	c.depth++
	c.writeByte(bracket)
	return true
}

// close ends an object or array. Callers write a comma after every member, and the bracket replaces the last one.
func (c *conversion) close(bracket byte) {
	c.depth--
	if last := len(c.out) - 1; c.out[last] == ',' {
		c.out = c.out[:last]
	}
	c.writeByte(bracket)
}

func (c *conversion) write(text string) { c.out = append(c.out, text...) }
func (c *conversion) writeByte(b byte)  { c.out = append(c.out, b) }
func (c *conversion) writeInt(n int64)  { c.out = strconv.AppendInt(c.out, n, 10) }

func (c *conversion) writeString(text []byte) {
	var err error
	if c.out, err = jsontext.AppendQuote(c.out, text); err != nil {
		c.failf("the string is not valid UTF-8")
	}
}

func (c *conversion) writeBase64(data []byte) {
	c.writeByte('"')
	c.out = base64.StdEncoding.AppendEncode(c.out, data)
	c.writeByte('"')
}

func (c *conversion) writeFloat(f float64, bits int) {
	switch {
	case math.IsNaN(f):
		c.write(`"NaN"`)
	case math.IsInf(f, 1):
		c.write(`"Infinity"`)
	case math.IsInf(f, -1):
		c.write(`"-Infinity"`)
	default:
		c.out = jsontext.AppendFloat(c.out, f, bits)
	}
}

// writeDecimal writes a big-endian two's complement integer divided by 10^scale, with scale fractional digits.
func (c *conversion) writeDecimal(unscaled []byte, scale int64) {
	if len(unscaled) > maxConvertedDecimal || scale > maxConvertedDecimal || scale < -maxConvertedDecimal {
		c.failf("the decimal has %d bytes and scale %d, but the limit for both is %d; "+
			"correct the producer's value or schema", len(unscaled), scale, maxConvertedDecimal)
		return
	}
	digits := appendTwosComplement(make([]byte, 0, 48), unscaled)
	if digits[0] == '-' {
		c.writeByte('-')
		digits = digits[1:]
	}
	switch whole := len(digits) - int(scale); {
	case scale <= 0:
		c.out = append(c.out, digits...)
		if digits[0] != '0' {
			c.writeZeros(int(-scale))
		}
	case whole > 0:
		c.out = append(c.out, digits[:whole]...)
		c.writeByte('.')
		c.out = append(c.out, digits[whole:]...)
	default:
		c.write("0.")
		c.writeZeros(-whole)
		c.out = append(c.out, digits...)
	}
}

func (c *conversion) writeZeros(n int) {
	for range n {
		c.writeByte('0')
	}
}

// appendTwosComplement appends a big-endian integer in base 10. It allocates only beyond the range of int64.
func appendTwosComplement(dst, data []byte) []byte {
	negative := len(data) > 0 && data[0] >= 0x80
	var n int64
	if negative {
		n = -1
	}
	for _, b := range data {
		if n<<8>>8 != n {
			large := new(big.Int).SetBytes(data)
			if negative {
				large.Sub(large, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
			}
			return large.Append(dst, 10)
		}
		n = n<<8 | int64(b)
	}
	return strconv.AppendInt(dst, n, 10)
}
