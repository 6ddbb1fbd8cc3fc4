package capture

import (
	"fmt"
	"log/slog"
	"maps"
	"math/big"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The job sums the orders of a partitioned table by their customer's region, while both programs restart and the schema changes.
func TestJobReadsDebeziumsFormatAcrossMigrations(t *testing.T) {
	d := newDatabase(t, "", "CREATE TYPE region AS ENUM ('north', 'south', 'east')",
		"CREATE TABLE customers (id int PRIMARY KEY, region region, password text)",
		"CREATE TABLE orders (id int, month int, customer int, amount numeric(10, 2), card text, PRIMARY KEY (id, month)) "+
			"PARTITION BY LIST (month)",
		"CREATE TABLE m0 PARTITION OF orders FOR VALUES IN (0); CREATE TABLE m1 PARTITION OF orders FOR VALUES IN (1)",
		"ALTER TABLE m0 REPLICA IDENTITY FULL; ALTER TABLE m1 REPLICA IDENTITY FULL", // for the numeric column
		"INSERT INTO customers SELECT n, (enum_range(NULL::region))[1 + n % 3], 'SECRET' FROM generate_series(0, 49) n",
		"INSERT INTO orders SELECT n, n % 2, n % 50, n / 7.0, 'SECRET' FROM generate_series(1, 6000) n",
		"CREATE PUBLICATION pub FOR TABLE customers, orders WITH (publish_via_partition_root)")
	brokers, slot, log := kafkatest.Fake(t).ListenAddrs(), slotOf(d.Address()), slog.New(slog.DiscardHandler)
	startSource := func() *apptest.Run {
		in, err := stream.NewIngester(stream.Config{Brokers: brokers, ID: slot, Logger: log},
			cdc.TablesWith(d.Address(), slot, "pub", cdc.Options{
				Debezium: &cdc.Debezium{Prefix: "shop"}, CreateTopics: &cdc.NewTopics{Partitions: 3},
				ExcludeColumns: []string{"public.customers.password", "public.orders.card"},
			}))
		require.NoError(t, err)
		return apptest.Start(t, in.Run)
	}
	type orderKey struct {
		ID    int64 `json:"id"`
		Month int64 `json:"month"`
	}
	type order struct {
		Customer int64  `json:"customer"`
		Amount   []byte `json:"amount"`
	}
	type customer struct {
		Region string `json:"region"`
	}
	type sale struct {
		Region string
		Cents  int64
	}
	state := t.TempDir()
	startJob := func() *apptest.Run {
		top := stream.New("revenue")
		customers := debezium.Table[int64, customer](top, "shop.public.customers")
		debezium.Table[orderKey, order](top, "shop.public.orders").
			JoinForeign("sales", customers, func(o order) int64 { return o.Customer }, func(o order, c customer) sale {
				return sale{c.Region, new(big.Rat).Mul(debezium.Decimal(o.Amount, 2), big.NewRat(100, 1)).Num().Int64()}
			}).
			GroupBy("region", func(s sale) string { return s.Region }).
			Aggregate("sum", func() int64 { return 0 }, func(n int64, s sale) int64 { return n + s.Cents },
				func(n int64, s sale) int64 { return n - s.Cents }).
			Updates().Map(func(n int64) string { return fmt.Sprint(n) }).To(stream.NewTopic("revenue", serde.String, serde.String))
		app, err := top.Build(stream.Config{Brokers: brokers, StateDir: state, Logger: log})
		require.NoError(t, err)
		return apptest.Start(t, app.Run)
	}
	kafkatest.CreateTopic(t, brokers, "revenue", 1, nil)
	source := startSource()
	reader(t, brokers, "shop.public.orders")(1)
	job, random, months, next := startJob(), rand.New(rand.NewPCG(1, 2)), []int{0, 1}, 10_000
	for round, migration := range []string{
		"ALTER TABLE orders ADD note int DEFAULT 0",
		"CREATE TABLE m2 PARTITION OF orders FOR VALUES IN (2); ALTER TABLE m2 REPLICA IDENTITY FULL",
		"ALTER TYPE region RENAME VALUE 'east' TO 'orient'",
		"ALTER TABLE orders ALTER id TYPE bigint",
		"ALTER TABLE orders RENAME note TO remark",
		"DELETE FROM m0; ALTER TABLE orders DETACH PARTITION m0; DROP TABLE m0",
		"ALTER TABLE customers DROP password",
		"VACUUM FULL customers",
		"ALTER PUBLICATION pub DROP TABLE orders; ALTER PUBLICATION pub ADD TABLE orders",
	} {
		if round%2 == 0 {
			require.NoError(t, source.TryStop())
		}
		if d.exec(t, migration); round == 1 {
			months = []int{0, 1, 2}
		} else if round == 5 {
			months = []int{1, 2}
		}
		for range 40 {
			next++
			month := months[random.IntN(len(months))]
			d.exec(t, fmt.Sprintf("INSERT INTO orders VALUES (%d, %d, %d, %d / 100.0, 'SECRET')", next, month, random.IntN(50),
				random.IntN(99999)-500),
				fmt.Sprintf("UPDATE orders SET month = %d, amount = amount + 1, customer = %d WHERE id = %d",
					month, random.IntN(50), random.IntN(6000)),
				fmt.Sprintf("DELETE FROM orders WHERE id = %d", random.IntN(6000)))
		}
		d.exec(t, fmt.Sprintf("UPDATE customers SET region = 'north' WHERE id = %d", random.IntN(50)))
		if round%2 == 0 {
			source = startSource()
		} else if round%4 == 1 {
			require.NoError(t, job.TryStop())
			job = startJob()
		}
		d.awaitRevenue(t, brokers)
	}
	for _, topic := range []string{"shop.public.orders", "shop.public.customers"} {
		for _, partition := range kafkatest.ReadAll(t, brokers, topic, kgo.ReadCommitted()) {
			for _, r := range partition {
				require.NotContains(t, string(r.Value), "SECRET")
			}
		}
	}
}

// awaitRevenue waits until the job's sums equal those of the database.
func (d *database) awaitRevenue(t *testing.T, brokers []string) {
	want := map[string]string{}
	require.NoError(t, d.pool.QueryRow(t.Context(), `SELECT json_object_agg(region, cents) FROM (SELECT region,
		(100 * sum(amount))::bigint::text AS cents FROM orders JOIN customers c ON c.id = customer GROUP BY 1) s`).Scan(&want))
	kafkatest.Eventually(t, time.Minute, func() error {
		got := map[string]string{}
		for _, r := range kafkatest.ReadAll(t, brokers, "revenue", kgo.ReadCommitted())[0] {
			if got[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(got, string(r.Key))
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}
