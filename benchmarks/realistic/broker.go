package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/java"
	"github.com/weirstream/weir/internal/test/kafkatest"
)

// fixedCompilerThreads lets process.SplitCPU account for all JIT compilation.
const fixedCompilerThreads = "-XX:-UseDynamicNumberOfCompilerThreads"

// A cluster is what a run needs of its broker.
type cluster struct {
	addr     string
	pid      int
	requests func() (map[string]int64, error)
	counted  kgo.Opt // for the clients whose requests are not the job's
}

func (b *broker) cluster() cluster {
	return cluster{b.Addr(), b.pid, b.requests, kgo.WithHooks(&b.own)}
}

// A broker is the Kafka broker that all runs share.
type broker struct {
	*kafkatest.Broker
	pid int
	own ownRequests

	counter *exec.Cmd // reads the broker's request metrics over JMX
	ask     io.WriteCloser
	answers *bufio.Reader
}

func launchBroker(version string, program *java.Program) (b *broker, err error) {
	// This replaces any inherited options; test environments disable the optimizing compiler.
	if err := os.Setenv("KAFKA_JVM_OPTS", fixedCompilerThreads); err != nil {
		return nil, err
	}
	b = &broker{}
	b.Broker, err = kafkatest.Launch(kafkatest.Heap("1g"), kafkatest.Set("log.segment.delete.delay.ms=1000"), kafkatest.Version(version))
	if err != nil {
		return nil, err
	}
	if err := b.startCounter(program); err != nil {
		b.Close()
		return nil, fmt.Errorf("cannot read the broker's request metrics: %w", err)
	}
	return b, nil
}

func (b *broker) startCounter(program *java.Program) error {
	_, home, _ := strings.Cut(b.Env(), " ")
	pid, err := os.ReadFile(filepath.Join(home, "broker", "pid"))
	if err != nil {
		return err
	}
	if b.pid, err = strconv.Atoi(strings.TrimSpace(string(pid))); err != nil {
		return err
	}
	b.counter = program.Command([]string{"-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}, "weir.RequestCounts", strconv.Itoa(b.pid))
	b.counter.Stderr = os.Stderr
	if b.ask, err = b.counter.StdinPipe(); err != nil {
		return err
	}
	out, err := b.counter.StdoutPipe()
	if err != nil {
		return err
	}
	b.answers = bufio.NewReader(out)
	return b.counter.Start()
}

func (b *broker) close() {
	b.ask.Close()
	_ = b.counter.Wait() // a failure has already failed the runs
	b.Close()
}

// requests returns the number of requests that the broker has handled, by type, without those of this process.
func (b *broker) requests() (counts map[string]int64, err error) {
	var line []byte
	if _, err = io.WriteString(b.ask, "\n"); err == nil {
		line, err = b.answers.ReadBytes('\n')
	}
	if err == nil {
		err = json.Unmarshal(line, &counts)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the broker's request metrics: %w", err)
	}
	for key := range b.own {
		counts[kmsg.NameForKey(int16(key))] -= b.own[key].Load()
	}
	// The first two count Fetch requests again, and the last goes to the controller.
	for _, name := range []string{"FetchConsumer", "FetchFollower", "BrokerHeartbeat"} {
		delete(counts, name)
	}
	return counts, nil
}

// ownRequests is a client hook that counts answered requests by key.
type ownRequests [kmsg.MaxKey + 1]atomic.Int64

func (o *ownRequests) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil {
		o[key].Add(1)
	}
}

// warmUp runs small transactions back to back, so that the first system does not measure the broker's interpreter.
func (b *broker) warmUp(ctx context.Context, topic string, duration time.Duration) error {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(b.Addr()), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.TransactionalID(topic), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.DefaultProduceTopic(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
	if err != nil {
		return err
	}
	defer session.Close()
	for end := time.Now().Add(duration); time.Now().Before(end); {
		if err := session.Begin(); err != nil {
			return err
		}
		polling, cancel := context.WithTimeout(ctx, time.Millisecond)
		session.PollFetches(polling)
		cancel()
		for range 4 * partitions {
			session.Produce(ctx, kgo.SliceRecord(make([]byte, 330)), nil)
		}
		if _, err := session.End(ctx, kgo.TryCommit); err != nil {
			return err
		}
	}
	return nil
}
