// Package measure holds what the benchmark programs share: the brokers, a [System] that launches a job, a [Meter] that measures it, the
// file with the results of a [Run], and the statistics.
package measure

import (
	"cmp"
	"errors"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// Broker starts a real broker, which the caller must close.
func Broker(opts ...kafkatest.Option) (*kafkatest.Broker, error) {
	if why := kafkatest.Missing(); why != "" {
		return nil, errors.New(why)
	}
	// Test environments disable the broker's optimizing compiler, which would slow down what is measured.
	if err := os.Setenv("KAFKA_JVM_OPTS", strings.ReplaceAll(os.Getenv("KAFKA_JVM_OPTS"), "-XX:TieredStopAtLevel=1", "")); err != nil {
		return nil, err
	}
	return kafkatest.Launch(opts...)
}

// Median returns the median of a figure over several runs, or NaN if there are none.
func Median[Run any](runs []Run, figure func(Run) float64) float64 {
	if len(runs) == 0 {
		return math.NaN()
	}
	values := make([]float64, len(runs))
	for i, r := range runs {
		values[i] = figure(r)
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// GeometricMean returns the mean of ratios, leaving out those that are NaN.
func GeometricMean(ratios []float64) float64 {
	var sum, count float64
	for _, r := range ratios {
		if !math.IsNaN(r) {
			sum, count = sum+math.Log(r), count+1
		}
	}
	return math.Exp(sum / count)
}

// Quantile returns the value at a share, from 0 to 1, of a sorted list, or zero if the list is empty.
func Quantile[T cmp.Ordered](sorted []T, share float64) (value T) {
	if len(sorted) == 0 {
		return value
	}
	return sorted[min(int(share*float64(len(sorted))), len(sorted)-1)]
}

// ParseSize parses a byte count such as 50m.
func ParseSize(s string) (int64, error) {
	unit := int64(1)
	for suffix, bytes := range map[string]int64{"k": 1e3, "m": 1e6, "g": 1e9} {
		if number, ok := strings.CutSuffix(strings.ToLower(s), suffix); ok {
			s, unit = number, bytes
		}
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err == nil && (n < 0 || n > math.MaxInt64/unit) {
		return 0, strconv.ErrRange
	}
	return n * unit, err
}
