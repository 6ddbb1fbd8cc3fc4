package join_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/join"
)

// A payment matches an order of the hour before it, and the result has the time of the order.
func ExampleBetween() {
	fmt.Println(join.Between(0, time.Hour).KeepTime(join.Left).Grace(time.Minute))
	// Output: join before 0s after 1h0m0s keep left time grace 1m0s
}
