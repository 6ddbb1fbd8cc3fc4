package keyorder

import (
	"cmp"
	"encoding/binary"
	"math"
	"reflect"
)

// Append appends an encoding of v whose bytes sort as the values do, or in reverse if descending is set. NaN sorts last in both
// directions, and -0 equals 0. No encoding is a prefix of another, so a concatenation sorts like a tuple. The encoding is stored.
func Append[T cmp.Ordered](dst []byte, v T, descending bool) []byte {
	return appendValue(dst, reflect.ValueOf(v), descending)
}

// Class names the encoding that Append uses for T. Types of one class can replace each other.
func Class[T cmp.Ordered]() string {
	switch zero := reflect.Zero(reflect.TypeFor[T]()); {
	case zero.CanInt():
		return "integer"
	case zero.CanUint():
		return "unsigned integer"
	case zero.CanFloat():
		return "float"
	}
	return "string"
}

const signBit = 1 << 63

func appendValue(dst []byte, v reflect.Value, descending bool) []byte {
	start := len(dst)
	switch {
	case v.CanInt():
		dst = binary.BigEndian.AppendUint64(dst, uint64(v.Int())^signBit)
	case v.CanUint():
		dst = binary.BigEndian.AppendUint64(dst, v.Uint())
	case v.CanFloat() && math.IsNaN(v.Float()):
		return binary.BigEndian.AppendUint64(dst, math.MaxUint64)
	case v.CanFloat() && v.Float() < 0:
		dst = binary.BigEndian.AppendUint64(dst, ^math.Float64bits(v.Float()))
	case v.CanFloat():
		dst = binary.BigEndian.AppendUint64(dst, math.Float64bits(v.Float())|signBit)
	default:
		dst = appendText(dst, v.String())
	}
	if descending {
		for i := start; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
	}
	return dst
}

// appendText ends text with 00 00, which sorts before any continuation because a zero byte of the text becomes 00 FF.
func appendText(dst []byte, text string) []byte {
	for i := range len(text) {
		if dst = append(dst, text[i]); text[i] == 0 {
			dst = append(dst, 0xff)
		}
	}
	return append(dst, 0, 0)
}
