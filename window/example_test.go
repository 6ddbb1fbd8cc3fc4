package window_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/window"
)

func ExampleTumbling() {
	fmt.Println(window.Tumbling(time.Hour).Offset(15 * time.Minute).Grace(time.Minute))
	// Output: tumbling 1h0m0s offset 15m0s grace 1m0s
}

func ExampleCumulative() {
	dayToDate := window.Cumulative(time.Hour, window.Calendar(window.Day, time.UTC))
	fmt.Println(dayToDate)
	// Output: cumulative 1h0m0s in calendar day UTC
}

func ExampleFixed_Validate() {
	fmt.Println(window.Hopping(time.Minute, time.Hour).Validate())
	// Output: window: advance 1h0m0s is greater than size 1m0s, so records between two windows would be lost
}
