package debezium

import "math/big"

// Decimal returns a big-endian two's complement integer divided by 10^scale, or nil if it has no bytes.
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
