// Package deposits is a job that sums some rows of a table. Its names are stored in a fixture and must not change.
package deposits

import (
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// App is the application ID.
const App = "deposits"

// Topology copies the topic accounts to copies, and writes the sum of its rows from 100 on to totals.
func Topology() *stream.Topology {
	topic := func(name string) stream.Topic[string, int64] {
		return stream.NewTopic(name, serde.String, serde.JSON[int64]())
	}
	top := stream.New(App)
	accounts := top.Table(topic("accounts"))
	accounts.Updates().To(topic("copies"))
	accounts.Filter(func(cents int64) bool { return cents >= 100 }).GroupBy("all", func(int64) string { return "all" }).
		Reduce("total", func(a, b int64) int64 { return a + b }, func(a, b int64) int64 { return a - b }).Updates().To(topic("totals"))
	return top
}
