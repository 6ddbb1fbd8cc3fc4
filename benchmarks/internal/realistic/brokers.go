package realistic

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

// brokers is a Kafka cluster that the benchmark has launched.
type brokers struct {
	*kafkatest.Cluster
	pids []int
	own  ownRequests

	counter    *exec.Cmd // reads the brokers' request metrics over JMX
	counterIn  io.WriteCloser
	counterOut *bufio.Reader
}

func (b *brokers) cluster() cluster {
	return cluster{b.Addrs(), []kgo.Opt{kgo.WithHooks(&b.own)}, b.close, b.pids, b.requests}
}

func launchBrokers(nodes int, version string, program *java.Program) (b *brokers, err error) {
	b = &brokers{}
	if b.Cluster, b.pids, err = measure.Cluster(nodes, append(measure.KeepSegments(), kafkatest.Version(version))...); err != nil {
		return nil, err
	}
	if err := b.startCounter(program); err != nil {
		b.Close()
		return nil, fmt.Errorf("cannot read the brokers' request metrics: %w", err)
	}
	return b, nil
}

func (b *brokers) startCounter(program *java.Program) (err error) {
	var pids []string
	for _, pid := range b.pids {
		pids = append(pids, strconv.Itoa(pid))
	}
	b.counter = program.Command([]string{"-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}, "weir.RequestCounts", pids...)
	b.counter.Stderr = os.Stderr
	if b.counterIn, err = b.counter.StdinPipe(); err != nil {
		return err
	}
	out, err := b.counter.StdoutPipe()
	if err != nil {
		return err
	}
	b.counterOut = bufio.NewReader(out)
	return b.counter.Start()
}

func (b *brokers) close() {
	b.counterIn.Close()
	_ = b.counter.Wait() // a failure has already failed the runs
	b.Close()
}

// betweenBrokers lists the names under which the metrics count requests that brokers send to each other and to themselves.
var betweenBrokers = []string{
	"FetchFollower", "WriteTxnMarkers", "AddPartitionsToTxnFromBroker", "AddPartitionsToTxnVerification", "AlterPartition",
	"AllocateProducerIds", "BrokerHeartbeat", "BrokerRegistration", "ControllerRegistration", "Envelope", "FetchSnapshot",
	"Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "UpdateRaftVoter",
}

// requests returns the number of requests that the brokers have handled, by type, without those of this process.
func (b *brokers) requests() (counts map[string]int64, err error) {
	var line []byte
	if _, err = io.WriteString(b.counterIn, "\n"); err == nil {
		line, err = b.counterOut.ReadBytes('\n')
	}
	if err == nil {
		err = json.Unmarshal(line, &counts)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the brokers' request metrics: %w", err)
	}
	counts["Fetch"] = counts["FetchConsumer"] // the metric Fetch includes FetchFollower
	delete(counts, "FetchConsumer")
	for key := range b.own {
		counts[kmsg.NameForKey(int16(key))] -= b.own[key].Load()
	}
	return counts, nil
}

// ownRequests is a client hook that counts completed requests by key.
type ownRequests [kmsg.MaxKey + 1]atomic.Int64

func (o *ownRequests) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil {
		o[key].Add(1)
	}
}
