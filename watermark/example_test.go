package watermark_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/watermark"
)

// Records may be two minutes out of order, and a partition without records holds back the watermark for one minute.
func ExampleBounded() {
	fmt.Println(watermark.Bounded(2 * time.Minute).Idle(time.Minute))
	// Output: bounded 2m0s idle 1m0s
}
