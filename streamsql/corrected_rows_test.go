package streamsql_test

import (
	"fmt"
	"regexp"
	"testing"
)

// The rows of a Debezium table pass a repartition topic, so the change that fails and its correction are both in flight.
func TestPrintedOptionLetsAViewReachTheCorrectionOfARow(t *testing.T) {
	const file = `CREATE TABLE sales (id int PRIMARY KEY, amount int, qty int) WITH (topic = 'sales', envelope = 'debezium');
		CREATE MATERIALIZED VIEW v WITH (topic = 'out'%s) AS SELECT sum(amount / qty) FROM sales`
	for _, consistency := range []string{eventual, serial} {
		j, lsn := start(t, topology(t, consistency+fmt.Sprintf(file, ""))), 0
		sell := func(id, qty int) {
			const event = `{"op":"u","after":{"id":%d,"amount":60,"qty":%d},"source":{"connector":"postgresql","lsn":%d}}`
			lsn++
			j.put("sales", fmt.Sprintf(`{"id":%d}`, id), fmt.Sprintf(event, id, qty, lsn))
		}
		sell(1, 1)
		sell(2, 2)
		err := j.Fails(func() { sell(1, 0) })
		j.Fails(func() {
			sell(1, 6)
			j.Crash()
		})
		option := regexp.MustCompile(`on_error = '\w+'`).FindString(err.Error())
		j.Restore(topology(t, consistency+fmt.Sprintf(file, ", "+option)))
		j.requireSum(t, 40)
	}
}
