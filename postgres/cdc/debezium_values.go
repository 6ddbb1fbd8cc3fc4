package cdc

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"
)

// A converter appends the JSON of a value that is not NULL.
type converter func(dst, text []byte) ([]byte, error)

// valueType returns the conversion of Debezium's default settings for a type and its modifier, which is -1 if there is none.
//
// Kafka partitions and compacts by the bytes of a key, so equal values are not enough to continue Debezium's topics. Strings and
// numbers are therefore written exactly as its JSON library does.
func (d *Debezium) valueType(t *valueType, modifier int32) *valueType {
	if t.modifier > modifier { // of a domain
		modifier = t.modifier
	}
	if t.kind == arrayValue {
		return &valueType{kind: arrayValue, delimiter: t.delimiter, element: d.valueType(t.element, modifier)}
	}
	var convert converter
	switch t.oid {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.OIDOID, pgtype.BoolOID, pgtype.ByteaOID:
		return t
	case pgtype.Float4OID, pgtype.Float8OID:
		convert = appendJavaFloat
	case pgtype.NumericOID:
		convert = d.Decimals.numeric(modifier)
	case moneyOID:
		convert = d.Decimals.money()
	case pgtype.BitOID, pgtype.VarbitOID:
		convert = bitsConverter(modifier)
	default:
		if convert = temporalConverter(t.oid, modifier); convert == nil {
			convert = func(dst, text []byte) ([]byte, error) { return appendJacksonString(dst, text), nil }
		}
	}
	return &valueType{kind: convertedValue, convert: convert}
}

const moneyOID = 790

// appendJacksonString is appendString with the escapes that Kafka Connect chooses.
func appendJacksonString(dst, text []byte) []byte {
	const short, letters = "\"\\\b\t\n\f\r", `"\btnfr`
	const firstOfFourBytes = 0xf0
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(text); i++ {
		c := text[i]
		if !needsEscape[c] && c < firstOfFourBytes {
			continue
		}
		dst = append(dst, text[start:i]...)
		if n := strings.IndexByte(short, c); n >= 0 {
			dst = append(dst, '\\', letters[n])
		} else if c < firstOfFourBytes {
			dst = fmt.Appendf(dst, `\u%04X`, c)
		} else {
			r, size := utf8.DecodeRune(text[i:])
			high, low := utf16.EncodeRune(r)
			dst, i = fmt.Appendf(dst, `\u%04X\u%04X`, high, low), i+size-1
		}
		start = i + 1
	}
	return append(append(dst, text[start:]...), '"')
}

// appendJavaFloat writes a number as Java does: 1.0, 0.001, 1.0E-4, 1.0E7. The server gives the shortest digits of a real, too.
func appendJavaFloat(dst, text []byte) ([]byte, error) {
	x, err := strconv.ParseFloat(string(text), 64)
	switch size := math.Abs(x); {
	case math.IsInf(x, 0) && err != nil:
		return dst, errors.New("a number is too large for a double; set Debezium's decimal mode to string with Debezium.Decimals " +
			"or CDC_DEBEZIUM_DECIMALS")
	case err != nil:
		return dst, errMalformedValue
	case math.IsNaN(x) || math.IsInf(x, 0):
		return appendString(dst, text), nil
	case x == 0 || 1e-3 <= size && size < 1e7:
		return appendWithPoint(dst, strconv.FormatFloat(x, 'f', -1, 64)), nil
	}
	digits, exponent, _ := strings.Cut(strconv.FormatFloat(x, 'e', -1, 64), "e")
	n, _ := strconv.ParseInt(exponent, 10, 64)
	return appendField(appendWithPoint(dst, digits), "E", n), nil
}

func appendWithPoint(dst []byte, digits string) []byte {
	if dst = append(dst, digits...); !strings.Contains(digits, ".") {
		dst = append(dst, ".0"...)
	}
	return dst
}

// bitsConverter writes one bit as a boolean, and more as the bytes of a little-endian number without leading zeros.
func bitsConverter(length int32) converter {
	return func(dst, text []byte) ([]byte, error) {
		if length == 1 {
			return strconv.AppendBool(dst, string(text) == "1"), nil
		}
		digits := strings.TrimLeft(string(text), "0")
		packed := make([]byte, (len(digits)+7)/8)
		for i := range len(digits) {
			packed[i/8] |= digits[len(digits)-1-i] & 1 << (i % 8)
		}
		return appendQuotedBase64(dst, packed), nil
	}
}

func appendQuotedBase64(dst, data []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), data), '"')
}
