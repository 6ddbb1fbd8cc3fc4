// Package credits is a job on a table of Debezium's events. Its names are stored in a fixture and must not change.
package credits

import (
	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// App is the application ID.
const App = "credits"

type customer struct {
	Credit []byte `json:"credit"`
}

func (c customer) credit() float64 {
	f, _ := debezium.Decimal(c.Credit, 2).Float64()
	return f
}

// Topology writes the sum of the credits in the topic customers to the topic total.
func Topology() *stream.Topology {
	top := stream.New(App)
	debezium.Table[int64, customer](top, "customers").GroupBy("all", func(customer) string { return "all" }).
		Aggregate("sum", func() float64 { return 0 },
			func(sum float64, c customer) float64 { return sum + c.credit() },
			func(sum float64, c customer) float64 { return sum - c.credit() }).
		Updates().To(stream.NewTopic("total", serde.String, serde.JSON[float64]()))
	return top
}
