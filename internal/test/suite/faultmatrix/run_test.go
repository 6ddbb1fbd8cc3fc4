package faultmatrix

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/faultnet"
	"github.com/weirstream/weir/stream"
)

// A cluster is three brokers, embedded or real.
type cluster struct {
	addrs    []string
	dial     func(ctx context.Context, network, address string) (net.Conn, error) // nil for TCP
	embedded *kfake.Cluster                                                       // nil for real brokers
	setup    setup
	upgrade  func(context.Context, *kgo.Client) error // raises transaction.version, in the upgraded setup
}

// A run is one execution of a scenario.
type run struct {
	cell
	cluster
	name       string // of the application, and the prefix of its topics
	partitions int32
	guarantee  stream.Guarantee
	byPattern  bool                    // the source is a topic pattern
	restarts   bool                    // the workers are expected to restart
	job        func() *stream.Topology // nil for the job of the matrix

	fault            *faultnet.Fault
	coordinatorMoved *faultnet.Fault // makes a client look its coordinator up again
	armed            atomic.Bool
	deliverInTxn     atomic.Bool // the next transaction receives a late request before it ends

	ctx        context.Context
	fail       context.CancelCauseFunc
	background sync.WaitGroup
	log        *slog.Logger
	client     *kgo.Client // not subject to faults
	admin      *kadm.Client
	disks      map[string]*vfs.MemFS
	stopFeeder func()

	endedByV1, endedByV2 atomic.Bool // an EndTxn request of that protocol was sent

	mu     sync.Mutex
	inputs map[string][]string // values of the counted records, by key
	output bytes.Buffer        // of log
}

func (r *run) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output.Write(line)
}

// execute creates the topics, runs a scenario, and returns its first failure followed by the instances' log.
func (r *run) execute(scenario func()) error {
	r.ctx, r.fail = context.WithCancelCause(context.Background())
	r.log = slog.New(slog.NewTextHandler(r, nil))
	r.disks, r.inputs, r.stopFeeder = map[string]*vfs.MemFS{}, map[string][]string{}, func() {}
	var err error
	if r.client, err = r.newClient(); err != nil {
		return err
	}
	defer r.client.Close()
	r.admin = kadm.NewClient(r.client)
	var script sync.WaitGroup
	script.Go(func() {
		r.createTopics()
		scenario()
	})
	script.Wait()
	err = context.Cause(r.ctx)
	r.fail(nil)
	r.background.Wait()
	r.deleteTopics()
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		return fmt.Errorf("%w\n%s", err, &r.output)
	}
	return nil
}

func (c cluster) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	if c.dial != nil {
		opts = append(opts, kgo.Dialer(c.dial))
	}
	return kgo.NewClient(append(opts, kgo.SeedBrokers(c.addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.DisableClientMetrics())...)
}

// must fails the run and ends the calling goroutine if there is an error, like testing.T.Fatal.
func (r *run) must(err error) {
	if err != nil {
		r.fail(err)
		runtime.Goexit()
	}
}

// stepTimeout is well above the session and transaction timeouts.
const stepTimeout = 2 * time.Minute

func (r *run) await(what string, done func() bool) {
	for began := time.Now(); !done(); {
		if time.Since(began) > stepTimeout {
			r.must(fmt.Errorf("timed out waiting for %s", what))
		}
		r.must(sleep.For(r.ctx, 50*time.Millisecond+time.Since(began)/10))
	}
}

func (r *run) topic(suffix string) string { return r.name + "-" + suffix }

func (r *run) createTopics() {
	names := []string{r.topic("in"), r.topic("echo"), r.topic("out")}
	created, err := r.admin.CreateTopics(r.ctx, r.partitions, 3, nil, names...)
	r.must(err)
	r.must(created.Error())
	r.await("partition leaders", func() bool {
		ends, err := r.admin.ListEndOffsets(r.ctx, names...)
		return err == nil && ends.Error() == nil
	})
}

// deleteTopics keeps a shared cluster small. A failure affects no result.
func (r *run) deleteTopics() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, _ = r.admin.DeleteTopics(ctx, r.topic("in"), r.topic("echo"), r.topic("out"),
		r.topic("counts-changelog"), r.topic("shuffle-repartition"), r.topic("weir-inventory"))
}
