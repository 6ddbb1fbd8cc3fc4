package cdc

import (
	"bytes"
	"fmt"
	"math/big"
	"strings"
)

// specialDecimals are the names that Debezium's string mode has for the values that are not numbers.
var specialDecimals = map[string]string{"NaN": `"NAN"`, "Infinity": `"POSITIVE_INFINITY"`, "-Infinity": `"NEGATIVE_INFINITY"`}

// numeric returns the converter of a numeric column with a type modifier.
func (m DecimalMode) numeric(modifier int32) converter {
	switch m {
	case DecimalDouble:
		return appendJavaFloat
	case DecimalString:
		return func(dst, text []byte) ([]byte, error) {
			if name, ok := specialDecimals[string(text)]; ok {
				return append(dst, name...), nil
			}
			return appendString(dst, text), nil
		}
	}
	return func(dst, text []byte) (_ []byte, err error) {
		if _, ok := specialDecimals[string(text)]; ok {
			return dst, fmt.Errorf("the decimal mode precise cannot represent %s; set Debezium's decimal mode to string with "+
				"Debezium.Decimals or CDC_DEBEZIUM_DECIMALS", text)
		}
		whole, fraction, _ := strings.Cut(string(text), ".")
		if whole == "" {
			return dst, errMalformedValue
		}
		if modifier >= 0 { // the server gives as many fractional digits as the scale, and pads a negative scale with zeros
			padding := max(0, -numericScale(modifier))
			return appendUnscaled(dst, whole[:max(1, len(whole)-padding)]+fraction)
		}
		fraction = strings.TrimRight(fraction, "0")
		dst, err = appendUnscaled(append(appendField(dst, `{"scale":`, int64(len(fraction))), `,"value":`...), whole+fraction)
		return append(dst, '}'), err
	}
}

// numericScale returns the scale in a type modifier, which has it in 11 bits of two's complement.
func numericScale(modifier int32) int {
	const header, unusedBits = 4, 32 - 11
	return int((modifier - header) << unusedBits >> unusedBits)
}

// money returns the converter of a money column. Like Debezium, it assumes a currency with two fractional digits. The punctuation of
// the text depends on lc_monetary, so only its digits and its sign count.
func (m DecimalMode) money() converter {
	const twoDigits = 4 + 2 // as a type modifier
	numeric := m.numeric(twoDigits)
	return func(dst, text []byte) ([]byte, error) {
		digits := []byte("000")
		for _, c := range text {
			if '0' <= c && c <= '9' {
				digits = append(digits, c)
			}
		}
		point, sign := len(digits)-2, ""
		if bytes.ContainsAny(text, "-(") {
			sign = "-"
		}
		whole := append(bytes.TrimLeft(digits[:point-1], "0"), digits[point-1])
		return numeric(dst, fmt.Appendf(nil, "%s%s.%s", sign, whole, digits[point:]))
	}
}

// appendUnscaled appends a decimal integer as the fewest bytes of big-endian two's complement, in base64.
func appendUnscaled(dst []byte, digits string) ([]byte, error) {
	var n big.Int
	if _, ok := n.SetString(digits, 10); !ok {
		return dst, errMalformedValue
	}
	negative := n.Sign() < 0
	if negative {
		n.Not(&n)
	}
	data := n.FillBytes(make([]byte, n.BitLen()/8+1))
	for i := 0; negative && i < len(data); i++ {
		data[i] = ^data[i]
	}
	return appendQuotedBase64(dst, data), nil
}
