package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	app       = "savepointbench"
	input     = app + "-input"
	output    = app + "-output"
	changelog = app + "-rows-changelog"
	keyBytes  = 16

	smallStore = "writes" // has only the keys that the job itself receives

	roleEnv = "SAVEPOINTBENCH_ROLE" // roleJob, or a fillRequest as JSON
	roleJob = "job"
)

func topology() *stream.Topology {
	top := stream.New(app)
	values := top.Stream(stream.NewTopic(input, serde.String, serde.Bytes))
	values.ToTable("rows").Updates().
		Map(func(value []byte) int64 { return int64(len(value)) }).To(stream.NewTopic(output, serde.String, serde.Int64))
	values.GroupByKey().Count(smallStore).Queried()
	return top
}

func runChild(role string) {
	if role == roleJob {
		stream.Main(topology)
		return
	}
	var f fillRequest
	err := json.Unmarshal([]byte(role), &f)
	if err == nil {
		err = f.fill(context.Background())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot fill the changelog:", err)
		os.Exit(1)
	}
}

func key(n int64) []byte { return fmt.Appendf(nil, "%0*d", keyBytes, n) }

// seedValue is the value of the one row that the job itself writes before the changelog is filled.
func seedValue(row int) []byte { return bytes.Repeat([]byte{'x'}, row-keyBytes) }

// A fillRequest asks for rows to be written straight to the changelog, which is much faster than through the job. It runs in a
// process of its own, because Linux starts the peak memory of a child at that of its parent.
type fillRequest struct {
	Brokers    string
	Rows       int64
	Row, Tasks int
}

func (f fillRequest) fill(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(f.Brokers, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(1<<17), kgo.MaxBufferedBytes(64<<20),
		kgo.ConsumeTopics(changelog), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer cl.Close()
	fetches := cl.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return err
	}
	cl.PauseFetchTopics(changelog)
	template := fetches.Records()[0]
	at := bytes.Index(template.Value, seedValue(f.Row))
	if at < 0 || !bytes.Equal(template.Key, key(0)) {
		return errors.New("the changelog record does not contain the key and value as they are; update the benchmark")
	}
	var failure atomic.Pointer[error]
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			failure.Store(&err)
		}
	}
	random := rand.NewChaCha8([32]byte{})
	for n := int64(1); n < f.Rows && failure.Load() == nil; n++ {
		r := &kgo.Record{Topic: changelog, Key: key(n), Value: bytes.Clone(template.Value), Timestamp: template.Timestamp}
		r.Partition = flow.Murmur2.Place(r.Key, int32(f.Tasks))
		_, _ = random.Read(r.Value[at : at+(f.Row-keyBytes)/2]) // never fails
		cl.Produce(ctx, r, done)
	}
	if err := cl.Flush(ctx); err != nil || failure.Load() == nil {
		return err
	}
	return *failure.Load()
}
