package elementary

import "math"

var ln2 = wide{0.6931471805599453, 2.3190468138462996e-17}

// maxExponent is beyond the logarithms of all finite floats.
const maxExponent = 800

// Exp returns e to the power of x.
func Exp(x float64) float64 {
	if math.IsNaN(x) {
		return x
	}
	return exp(widen(x))
}

func exp(x wide) float64 {
	switch {
	case x.high > maxExponent:
		return math.Inf(1)
	case x.high < -maxExponent:
		return 0
	}
	twos := math.Round(x.high / ln2.high)
	return math.Ldexp(expSeries.at(x.minus(ln2.times(widen(twos)))).high, int(twos))
}

// Log returns the natural logarithm.
func Log(x float64) float64 {
	if isSpecial(x) || x < 0 {
		return math.Log(x)
	}
	return log(x).high
}

// log uses ln m = 2 atanh((m-1) / (m+1)), for an m near 1.
func log(x float64) wide {
	m, twos := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, twos = m+m, twos-1
	}
	s := sum(m, -1).over(sum(m, 1))
	return atanhSeries.at(s.times(s)).times(s.plus(s)).plus(ln2.times(widen(float64(twos))))
}

// Pow returns x to the power of y.
func Pow(x, y float64) float64 {
	switch {
	case isSpecial(x) || isSpecial(y):
		return math.Pow(x, y)
	case y == 2:
		return float64(x * x)
	case x < 0 && y != math.Floor(y):
		return math.NaN()
	case x < 0 && math.Mod(y, 2) != 0:
		return -Pow(-x, y)
	}
	const decisive = 1e30 // with a larger y the result is 0, 1 or infinite too, but the product could overflow
	return exp(log(math.Abs(x)).times(widen(min(max(y, -decisive), decisive))))
}
