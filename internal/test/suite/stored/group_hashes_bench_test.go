package stored

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/embedded"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type account struct {
	Branch string
	Cents  int64
}

// BenchmarkGroupHashes sums the balances of 100,000 accounts by branch, over 500,000 updates, with and without the hashes of their
// groups. The CPU time includes the embedded broker.
func BenchmarkGroupHashes(b *testing.B) {
	const updates = 500_000
	var with, without time.Duration
	for i := 0; b.Loop(); i++ {
		for _, hasHashes := range []bool{i%2 == 0, i%2 != 0} {
			if cpu := sumByBranch(b, updates, hasHashes); hasHashes {
				with += cpu
			} else {
				without += cpu
			}
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(with)/float64(b.N*updates), "with-cpu-ns/record")
	b.ReportMetric(float64(without)/float64(b.N*updates), "without-cpu-ns/record")
	b.ReportMetric(100*float64(with-without)/float64(without), "%-more-cpu")
}

// sumByBranch returns the CPU time of one bounded run.
func sumByBranch(b *testing.B, updates int, hasHashes bool) time.Duration {
	const accounts, branches, partitions = 100_000, 200, 4
	cluster, err := embedded.Start() // kafkatest.Fake would keep its records until the last run has ended
	require.NoError(b, err)
	defer cluster.Close()
	addrs, rng := cluster.ListenAddrs(), rand.New(rand.NewPCG(1, 0))
	kafkatest.CreateTopic(b, addrs, "accounts", partitions, nil)
	kafkatest.CreateTopic(b, addrs, "totals", partitions, nil)
	records := make([]*kgo.Record, updates)
	for i := range records {
		id := rng.IntN(accounts)
		records[i] = &kgo.Record{
			Topic: "accounts", Partition: int32(id % partitions), Key: fmt.Appendf(nil, "account-%06d", id),
			Value: fmt.Appendf(nil, `{"Branch":"branch-%03d","Cents":%d}`, id%branches, rng.IntN(1000)),
		}
	}
	kafkatest.Produce(b, addrs, records...)

	top := stream.New("branches")
	top.Table(stream.NewTopic("accounts", serde.String, serde.JSON[account]())).
		Filter(func(a account) bool { return a.Cents >= 100 }).
		GroupBy("by-branch", func(a account) string { return a.Branch }).
		Aggregate("total", func() int64 { return 0 },
			func(sum int64, a account) int64 { return sum + a.Cents }, func(sum int64, a account) int64 { return sum - a.Cents }).
		Updates().To(stream.NewTopic("totals", serde.String, serde.Int64))
	cfg := stream.Config{Brokers: addrs, StateDir: b.TempDir(), Workers: 1, Logger: slog.New(slog.DiscardHandler)}
	if !hasHashes {
		cfg.DropState = []string{"total:group-hashes"}
	}
	app, err := top.Build(cfg)
	require.NoError(b, err)
	runtime.GC()
	began := proc.OwnCPU()
	require.NoError(b, app.RunUntilEnd(b.Context()))
	return proc.OwnCPU() - began
}
