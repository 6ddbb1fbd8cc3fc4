package elementary

import (
	"math"
	"math/big"
	"sync"
)

var halfPi = wide{1.5707963267948966, 6.123233995736766e-17}

const (
	halfPiRest = -1.4973849048591698e-33 // π/2 minus halfPi
	piBits     = 1300                    // leave over 200 bits of the largest float's remainder
)

// Sin returns the sine of x radians.
func Sin(x float64) float64 {
	if isSpecial(x) {
		return math.Sin(x)
	}
	return sine(reduce(x)).high
}

// Cos returns the cosine of x radians.
func Cos(x float64) float64 {
	if isSpecial(x) {
		return math.Cos(x)
	}
	quarters, rest := reduce(x)
	return sine(quarters+1, rest).high
}

// Tan returns the tangent of x radians.
func Tan(x float64) float64 {
	if isSpecial(x) {
		return math.Tan(x)
	}
	quarters, rest := reduce(x)
	return sine(quarters, rest).over(sine(quarters+1, rest)).high
}

// sine returns sin(quarters * π/2 + rest).
func sine(quarters int, rest wide) (y wide) {
	if square := rest.times(rest).negated(); quarters&1 == 0 {
		y = sinSeries.at(square).times(rest)
	} else {
		y = cosSeries.at(square)
	}
	if quarters&2 != 0 {
		return y.negated()
	}
	return y
}

// reduce splits x into the nearest multiple of π/2, of which only the last two bits count, and the rest.
func reduce(x float64) (quarters int, rest wide) {
	if math.Abs(x) < 1<<30 {
		n := math.Round(x / halfPi.high)
		return int(n), widen(x).minus(product(n, halfPi.high)).minus(product(n, halfPi.low)).minus(product(n, halfPiRest))
	}
	scaled, _ := new(big.Float).SetMantExp(big.NewFloat(x), piBits).Int(nil)
	quarterPi := scaledQuarterPi()
	n, remainder := new(big.Int).DivMod(scaled.Add(scaled, quarterPi), new(big.Int).Lsh(quarterPi, 1), new(big.Int))
	exact := new(big.Float).SetInt(remainder.Sub(remainder, quarterPi))
	rest.high, _ = exact.SetMantExp(exact, -piBits).Float64()
	rest.low, _ = exact.Sub(exact, big.NewFloat(rest.high)).Float64()
	return int(n.Mod(n, big.NewInt(4)).Int64()), rest
}

// scaledQuarterPi returns π/4 * 2^piBits, by Machin's formula 4 atan(1/5) - atan(1/239).
var scaledQuarterPi = sync.OnceValue(func() *big.Int {
	total := new(big.Int)
	for _, term := range []struct{ factor, n int64 }{{4, 5}, {-1, 239}} {
		power := new(big.Int).Lsh(big.NewInt(term.factor), piBits)
		power.Quo(power, big.NewInt(term.n))
		for k := int64(1); power.Sign() != 0; k += 2 {
			total.Add(total, new(big.Int).Quo(power, big.NewInt(k)))
			power.Quo(power, big.NewInt(-term.n*term.n))
		}
	}
	return total
})

// Asin returns the arcsine, in radians.
func Asin(x float64) float64 { return math.Copysign(angle(widen(math.Abs(x)), otherLeg(x)).high, x) }

// Acos returns the arccosine, in radians.
func Acos(x float64) float64 { return angle(otherLeg(x), widen(x)).high }

// otherLeg returns the square root of 1 - x².
func otherLeg(x float64) wide { return sum(1, -x).times(sum(1, x)).sqrt() }

// Atan returns the arctangent, in radians.
func Atan(x float64) float64 { return Atan2(x, 1) }

// Atan2 returns the angle of the point (x, y), in radians.
func Atan2(y, x float64) float64 {
	switch {
	case isSpecial(x) || isSpecial(y):
		return math.Atan2(y, x)
	case x > 0 && math.Abs(y/x) < 0x1p-60:
		return y / x
	}
	_, twos := math.Frexp(max(math.Abs(x), math.Abs(y))) // scaling keeps the low parts from underflowing
	return math.Copysign(angle(widen(math.Ldexp(math.Abs(y), -twos)), widen(math.Ldexp(x, -twos))).high, y)
}

// angle is Atan2 for a y that is not negative.
func angle(y, x wide) wide {
	switch {
	case x.high < 0:
		return halfPi.plus(halfPi).minus(angle(y, x.negated()))
	case y.high > x.high:
		return halfPi.minus(angle(x, y))
	}
	tangent := y.over(x)
	if tangent.high < 0x1p-60 {
		return tangent
	}
	for range 2 { // each halves the angle
		tangent = tangent.over(one.plus(one.plus(tangent.times(tangent)).sqrt()))
	}
	return atanhSeries.at(tangent.times(tangent).negated()).times(tangent).times(widen(4))
}
