package streamsql_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

type Order struct {
	Email string
	Cents int64
	At    time.Time
}

type Spending struct{ Cents int64 }

var (
	orders   = stream.NewTopic("orders", serde.String, serde.JSON[Order]())
	accounts = stream.NewTopic("accounts", serde.String, serde.JSON[Spending]())
)

func domainOf(email string) string { return email[strings.Index(email, "@")+1:] }

func addSpending(top *stream.Topology) error {
	job, err := streamsql.Compile(top, "spending.sql", `
		CREATE TABLE orders (email text, cents bigint);
		CREATE MATERIALIZED VIEW spending AS SELECT domain_of(email), sum(cents) AS cents FROM orders GROUP BY 1`,
		streamsql.Input("orders", top.Stream(orders)), streamsql.Func("domain_of", domainOf))
	if err != nil {
		return err
	}
	spending, err := job.Table[Spending]("spending")
	if err != nil {
		return err
	}
	spending.Filter(func(s Spending) bool { return s.Cents >= 1000 }).Updates().To(accounts)
	return nil
}

func TestViewBetweenDSLOperators(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		top := stream.New("shop")
		require.NoError(t, addSpending(top))
		d := streamtest.New(t, top, streamtest.Partitions(3), vary)
		for _, email := range []string{"ann@a.example", "bob@a.example", "eve@b.example"} {
			d.Send(orders, email, Order{Email: email, Cents: 600}, noon)
		}
		require.Equal(t, map[string]Spending{"a.example": {1200}}, d.Latest(accounts))
	})
}

func TestUpdatingViewFeedsASecondFile(t *testing.T) {
	top := stream.New("shop")
	first, err := streamsql.Compile(top, "first.sql", tables+`CREATE MATERIALIZED VIEW sums AS SELECT k, sum(n) FROM items GROUP BY k`)
	require.NoError(t, err)
	sums, err := first.Stream[json.RawMessage]("sums")
	require.NoError(t, err)
	_, err = streamsql.Compile(top, "second.sql", `CREATE TABLE t (k text PRIMARY KEY, sum bigint);`+view+`SELECT max(sum) FROM t`,
		streamsql.Input("t", sums))
	require.NoError(t, err)
	j := start(t, top)
	j.put("items", "1", `{"id":1,"k":"a","n":1}`)
	j.put("items", "2", `{"id":2,"k":"b","n":2}`)
	j.put("items", "2", "")
	require.Equal(t, map[string]string{"[]": `{"max":1}`}, j.latest())
}

func TestInputMustHaveTheEventTimeThatItDeclares(t *testing.T) {
	run := func(topic stream.Topic[string, Order]) job {
		top := stream.New("shop")
		compiled, err := streamsql.Compile(top, "job.sql", `CREATE TABLE t (cents bigint, at timestamptz, WATERMARK FOR at AS at);
			CREATE MATERIALIZED VIEW v AS SELECT sum(cents) AS cents FROM tumble(t, at, '1 hour') GROUP BY window_start EMIT ON WINDOW CLOSE`,
			streamsql.Input("t", top.Stream(topic)))
		require.NoError(t, err)
		_, err = compiled.Table[Spending]("v")
		require.ErrorContains(t, err, "read it with Stream")
		hours, err := compiled.Stream[Spending]("v")
		require.NoError(t, err)
		hours.To(accounts)
		return start(t, top)
	}
	order := Order{Cents: 5, At: noon.Add(-time.Hour)}
	j := run(orders)
	require.ErrorContains(t, j.Fails(func() { j.Send(orders, "", order, noon) }), "give the Go topic Timestamps")
	j = run(orders.Timestamps(func(o Order) time.Time { return o.At }))
	j.Send(orders, "", order, noon)
	j.Advance(noon)
	require.Equal(t, []Spending{{5}}, j.Values(accounts))
}

func TestFuncConvertsEveryTypeAndNull(t *testing.T) {
	j := start(t, topology(t, view+`SELECT b(n > 0), i(n), l(n), d(n), m(n * 1.50), w(ts), s(k), p(k), p('x') AS q, checked(n) FROM events`,
		streamsql.Func("b", stream.Identity[bool]), streamsql.Func("i", stream.Identity[*int32]), streamsql.Func("l", stream.Identity[int64]),
		streamsql.Func("d", stream.Identity[float64]), streamsql.Func("m", stream.Identity[json.Number]),
		streamsql.Func("w", stream.Identity[time.Time]), streamsql.Func("s", func(string) string { return "called" }),
		streamsql.Func("p", func(s *string) bool { return s == nil }),
		streamsql.Func("checked", func(n int32) (*string, error) {
			if n < 0 {
				return nil, errors.New("negative")
			}
			return nil, nil
		})))
	j.put("events", "", `{"n":1,"ts":1}`)
	require.Equal(t,
		[]string{`{"b":true,"i":1,"l":1,"d":1,"m":1.50,"w":"1970-01-01T00:00:00.001Z","s":null,"p":true,"q":false,"checked":null}`},
		j.appended())
	require.ErrorContains(t, j.Fails(func() { j.put("events", "", `{"n":-1,"ts":1}`) }), "function checked: negative")
}

func TestInvalidFuncIsRejected(t *testing.T) {
	for message, option := range map[string]streamsql.Option{
		`"lower" is invalid or taken`: streamsql.Func("lower", strings.ToLower),
		`"Trim" is invalid or taken`:  streamsql.Func("Trim", strings.TrimSpace),
		"pass a Go function":          streamsql.Func("f", nil),
		"return one value":            streamsql.Func("f", strings.Cut),
		"[]string has no SQL type":    streamsql.Func("f", strings.Fields),
	} {
		_, err := streamsql.New("job.sql", tables, option)
		require.ErrorContains(t, err, message)
	}
}
