package elementary

import (
	"math"
	"math/rand/v2"
	"testing"
)

// Stored rows depend on every bit, so never change the digest. It must also hold with GOAMD64=v3, where the compiler fuses operations,
// and with GODEBUG=cpu.fma=off. Package querygen checks the accuracy.
func TestResultsAreTheSameEverywhere(t *testing.T) {
	random := rand.NewPCG(1, 2)
	next := func(exponents uint64) float64 {
		return math.Ldexp(float64(int64(random.Uint64())>>10), int(random.Uint64()%exponents)-int(exponents/2)-53)
	}
	var digest uint64
	for range 5000 {
		for _, exponents := range []uint64{1, 16, 2140} {
			x, y := next(exponents), next(exponents)
			low := sinSeries.at(sum(x, y)).low // a fused operation rarely changes a rounded result, but often this
			for _, f := range []float64{Exp(x), Log(x), Pow(x, y), Sin(x), Cos(x), Tan(x), Asin(x), Acos(x), Atan(x), Atan2(y, x), low} {
				if !math.IsNaN(f) {
					digest = digest*1099511628211 + math.Float64bits(f)
				}
			}
		}
	}
	if digest != 0x31f24da351b528e7 {
		t.Errorf("the results have changed: their digest is %#x", digest)
	}
}
