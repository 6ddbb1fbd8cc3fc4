package debezium_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func ExampleTable() {
	top := stream.New("billing")
	type Customer struct {
		Name   string `json:"name"`
		Credit []byte `json:"credit"` // DECIMAL(10, 2)
	}
	customers := debezium.Table[int64, Customer](top, "shop.public.customers")
	credits := stream.NewTopic("credits", serde.Int64, serde.String)
	customers.Updates().Map(func(c Customer) string { return debezium.Decimal(c.Credit, 2).FloatString(2) }).To(credits)

	d := streamtest.New(&testing.T{}, top)
	d.SendBytes("shop.public.customers", 0, []byte(`{"id":7}`), []byte(`{"op":"c","after":{"id":7,"name":"Ann","credit":"MDk="}}`), noon)
	fmt.Println(d.Latest(credits))
	// Output: map[7:123.45]
}

type row struct {
	IDs  []string `json:"ids,omitempty"`
	List []int    `json:"list,omitempty"`
	Name string   `json:"name"`
	Data []byte   `json:"data"`
}

func send(d *streamtest.Driver, partition int, key, value string) {
	optional := func(text string) []byte {
		if text == "" {
			return nil
		}
		return []byte(text)
	}
	d.SendBytes("db.t", partition, optional(key), optional(value), noon)
}

func TestEventsWithAndWithoutSchemasUpdateOneTable(t *testing.T) {
	top := stream.New("app")
	debezium.Table[int64, row](top, "db.t")
	d := streamtest.New(t, top, streamtest.Partitions(3), streamtest.CrashEvery(3))
	wrap := func(payload string) string {
		return `{"schema":{"type":"struct","fields":[]},"payload":` + payload + `}`
	}
	for id := range 5 {
		send(d, id%3, fmt.Sprintf(`{"id":%d}`, id), `{"before":null,"after":{"name":"first"},"source":{"connector":"mysql"},"op":"r"}`)
	}
	send(d, 1, wrap(`{"id":1}`), wrap(`{"before":{"name":"first"},"after":{"name":"second"},"op":"u"}`))
	send(d, 2, `{"id":2}`, `{"before":{"name":"first"},"after":null,"op":"d"}`) // without a tombstone
	send(d, 0, wrap(`{"id":3}`), "")                                            // compaction has removed the delete event
	send(d, 0, "", "")
	send(d, 1, `{"id":4}`, `{"after":{"name":"kept","ignored":"__debezium_unavailable_value"},"op":"u"}`)
	require.Equal(t, map[int64]row{0: {Name: "first"}, 1: {Name: "second"}, 4: {Name: "kept"}}, maps.Collect(d.Store[int64, row]("db.t")))
}

func TestTableJoinsAStreamWhereverDebeziumHasPutItsKeys(t *testing.T) {
	orders, names := stream.NewTopic("orders", serde.String, serde.Int64), stream.NewTopic("names", serde.Int64, serde.String)
	top := stream.New("app")
	customers := debezium.Table[int64, row](top, "db.t")
	top.Stream(orders).SelectKey(stream.Identity).Repartition("by-customer").
		JoinTable(customers, func(_ int64, r row) string { return r.Name }).To(names)
	d, want := streamtest.New(t, top, streamtest.Partitions(4)), map[int64]string{}
	for id := range int64(20) {
		want[id] = fmt.Sprint("name ", id)
		send(d, 0, fmt.Sprintf(`{"id":%d}`, id), fmt.Sprintf(`{"after":{"name":%q},"op":"c"}`, want[id]))
		d.Send(orders, "order", id, noon.Add(time.Second))
	}
	d.Finish()
	require.Equal(t, want, d.Latest(names))
}

func TestKeyOfSeveralColumns(t *testing.T) {
	type key struct {
		Order int64 `json:"order_id"`
		Line  int   `json:"line"`
	}
	top := stream.New("app")
	debezium.Table[key, row](top, "db.t")
	d := streamtest.New(t, top)
	send(d, 0, `{"order_id":1,"line":2}`, `{"after":{"name":"a"},"op":"c"}`)
	require.Equal(t, map[key]row{{1, 2}: {Name: "a"}}, maps.Collect(d.Store[key, row]("db.t")))
	err := d.Fails(func() { send(d, 0, `{"order_id":1,"line":2,"tenant":"x"}`, `{"after":{},"op":"c"}`) })
	require.ErrorContains(t, err, "needs a field for each column")
}

func TestEventsThatATableCannotApplyFollowTheErrorPolicy(t *testing.T) {
	const created = `{"after":{"name":"a"},"op":"c"}`
	for _, c := range []struct{ key, value, want string }{
		{"", `{"op":"t"}`, "was truncated"},
		{"", created, "has no key"},
		{`1`, created, "not a JSON object"},
		{`{"a":1,"b":2}`, created, "does not consist of one value"},
		{`{"id":null}`, created, "does not consist of one value"},
		{`{"id":1}`, `{"name":"a"}`, "ExtractNewRecordState"},
		{`{"id":1}`, `{"op":"u"}`, "does not fit its op"},
		{`{"id":1}`, `{"after":{"name":"__debezium_unavailable_value"},"op":"u"}`, "REPLICA IDENTITY FULL"},
		{`{"id":1}`, `{"after":{"data":"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="},"op":"u"}`, "REPLICA IDENTITY FULL"},
		{`{"id":1}`, `{"after":{"ids":["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]},"op":"u"}`, "REPLICA IDENTITY FULL"},
		{`{"id":1}`, `{"after":{"list":[95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,` +
			`95,118,97,108,117,101]},"op":"u"}`, "REPLICA IDENTITY FULL"},
	} {
		top := stream.New("app")
		debezium.Table[int64, row](top, "db.t")
		d := streamtest.New(t, top)
		require.ErrorContains(t, d.Fails(func() { send(d, 0, c.key, c.value) }), c.want)

		top = stream.New("app")
		debezium.Table[int64, row](top, "db.t", stream.OnError(stream.DeadLetter("dead")))
		d = streamtest.New(t, top)
		send(d, 0, `{"id":1}`, created)
		send(d, 0, c.key, c.value)
		require.Equal(t, map[int64]row{1: {Name: "a"}}, maps.Collect(d.Store[int64, row]("db.t")))
		letters := d.ReceivedBytes("dead")
		require.Len(t, letters, 1)
		require.Equal(t, c.value, string(letters[0].Value))
	}
}

func TestDecimal(t *testing.T) {
	require.Nil(t, debezium.Decimal(nil, 2))
	require.Equal(t, "-1.29", debezium.Decimal([]byte{0xff, 0x7f}, 2).FloatString(2))
	require.Equal(t, "12800", debezium.Decimal([]byte{0x00, 0x80}, -2).FloatString(0))
}
