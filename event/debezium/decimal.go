package debezium

import "math/big"

// Decimal returns the value of a decimal column that Debezium has written with decimal.handling.mode=precise, its default. unscaled
// is the column, decoded into a []byte field, and scale is its number of fractional digits. The result is nil for NULL.
//
// If the column's type has no scale, Debezium writes an object with the fields scale and value instead.
//
// The bytes do not show that a migration has changed the scale. If the events have schemas, give the field the type *big.Rat or
// json.Number instead, for which [Table] applies the scale of each event.
func Decimal(unscaled []byte, scale int16) *big.Rat {
	if len(unscaled) == 0 {
		return nil
	}
	n := new(big.Int).SetBytes(unscaled)
	if unscaled[0] >= 0x80 { // two's complement
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))))
	}
	power := new(big.Int).Exp(big.NewInt(10), new(big.Int).Abs(big.NewInt(int64(scale))), nil)
	if scale < 0 {
		return new(big.Rat).SetInt(n.Mul(n, power))
	}
	return new(big.Rat).SetFrac(n, power)
}
