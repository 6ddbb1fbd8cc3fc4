package faultmatrix

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/kafka/embedded"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/internal/test/tier"
)

// essential are the cells that every run includes.
var essential = []string{
	"start-OffsetCommit-late-sparse",
	"commit-AddPartitionsToTxn-lost-sparse",
	"commit-OffsetCommit-late-sparse",
	"commit-TxnOffsetCommit-late-sparse",
	"commit-Produce-late-sparse",
	"commit-EndTxn-no-response-steady",
	"rebalance-InitProducerID-late-sparse",
	"replay-Fetch-rejected-sparse",
}

// runsAll reports whether no cell is left out, other than by a -run pattern that names cells.
func runsAll() bool {
	return kafkatest.Thorough || strings.Contains(flag.Lookup("test.run").Value.String(), "/")
}

func TestMatrixEmbedded(t *testing.T) {
	cells := allCells()
	perRow := len(cells) / len(rows)
	columns := tier.Size(1, perRow)
	for i, c := range cells {
		onDiagonal := (i-i/perRow)%perRow < columns // each row begins at another column
		if runsAll() || onDiagonal || slices.Contains(essential, c.String()) {
			t.Run(c.String(), func(t *testing.T) {
				simulate(t, func(brokers cluster) error { return runCell(brokers, c) })
			})
		}
	}
}

func TestMatrixKafka(t *testing.T) {
	addrs := kafkatest.StartCluster(t, 3).Addrs()
	runOnKafka(t, addrs)
	t.Run("source-growth", func(t *testing.T) {
		if err := runGrowth(&run{cluster: cluster{addrs: addrs}}, noFault); err != nil {
			t.Errorf("\nwrong: %v", err)
		}
	})
}

// runOnKafka runs cells concurrently, since they mostly wait. Each has its own topics, group and connections.
func runOnKafka(t *testing.T, addrs []string) {
	var running errgroup.Group
	running.SetLimit(4)
	for _, c := range allCells() {
		// Exhausting an epoch takes 32,000 replicated writes, so real brokers get only the hardest of those cells.
		slow := c.phase == overflow && c.String() != "overflow-EndTxn-no-response-sparse"
		if slow || !runsAll() && !slices.Contains(essential, c.String()) {
			continue
		}
		running.Go(func() error {
			t.Run(c.String(), func(t *testing.T) {
				if err := runCell(cluster{addrs: addrs}, c); err != nil {
					t.Errorf("\nwrong: %v", err)
				}
			})
			return nil
		})
	}
	_ = running.Wait()
}

// stallTimeout is the real time after which a simulated clock that has not advanced counts as stalled.
const stallTimeout = 10 * time.Second

// simulate runs a test on three embedded brokers in simulated time. That clock stalls if a goroutine waits for a mutex whose
// holder waits for a timer, which franz-go can do while it retries. The test is then repeated in real time.
func simulate(t *testing.T, test func(cluster) error) {
	var ticks atomic.Int64
	result := make(chan error, 1)
	go func() {
		var err error
		defer func() {
			if leak := recover(); leak != nil && err == nil {
				err = fmt.Errorf("%v", leak)
			}
			result <- err
		}()
		synctest.Test(t, func(*testing.T) {
			ctx, cancel := context.WithCancel(context.Background())
			go func() {
				for sleep.For(ctx, 100*time.Millisecond) == nil {
					ticks.Add(1)
				}
			}()
			err = onEmbedded(test)
			cancel()
			<-time.After(time.Minute) // closed clients finish in the background
		})
	}()
	var err error
	for last, done := int64(-1), false; !done; {
		select {
		case err = <-result:
			done = true
		case <-time.After(stallTimeout):
			if ticks.Load() == last {
				t.Log("simulated time stalled; repeating in real time")
				err, done = onEmbedded(test), true
			}
			last = ticks.Load()
		}
	}
	if err != nil {
		t.Errorf("\nwrong: %v", err)
	}
}

func onEmbedded(test func(cluster) error) error {
	var network kfake.VirtualNetwork
	brokers, err := embedded.Start(kfake.NumBrokers(3), kfake.Ports(9092, 9093, 9094), kfake.ListenFn(network.Listen))
	if err != nil {
		return err
	}
	defer brokers.Close()
	return test(cluster{addrs: brokers.ListenAddrs(), dial: network.DialContext, embedded: brokers})
}
