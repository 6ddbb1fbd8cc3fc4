package joindef_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/data/joindef"
)

// Either record may come first, and the bound is included.
func ExampleWithin() {
	w := joindef.Within(10 * time.Minute)
	order := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, d := range []time.Duration{-10 * time.Minute, 10 * time.Minute, 11 * time.Minute} {
		fmt.Println(d, w.Matches(order.UnixMilli(), order.Add(d).UnixMilli()))
	}
	// Output:
	// -10m0s true
	// 10m0s true
	// 11m0s false
}

// A payment matches in the hour after its order, but not before it.
func ExampleBetween() {
	w := joindef.Between(0, time.Hour)
	order := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, d := range []time.Duration{-time.Second, 30 * time.Minute} {
		fmt.Println(d, w.Matches(order.UnixMilli(), order.Add(d).UnixMilli()))
	}
	// Output:
	// -1s false
	// 30m0s true
}
