package streamtest_test

// The page docs/integrations/databases.md quotes this example.

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func Example_databaseBatches() {
	in, db := amountTopic("alerts"), streamtest.NewDatabase[string, int64]()
	top := stream.New("alerts")
	alerts := top.Stream(in)
	alerts.Into("warehouse", db, stream.Batches(100_000, 30*time.Second))

	d := streamtest.New(&testing.T{}, top)
	d.Send(in, "ann", 900, time.UnixMilli(0))
	fmt.Println(len(db.Records())) // a test does not wait for the batch
	// Output: 1
}
