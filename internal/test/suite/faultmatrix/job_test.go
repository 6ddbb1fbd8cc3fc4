package faultmatrix

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A record is counted, or filtered out so that its interval has no output.
const (
	counted  = true
	filtered = false
)

const filteredValue = "filtered"

// topology copies each record to topic echo, and writes the count of each key to topic out.
func (r *run) topology() *stream.Topology {
	if r.job != nil {
		return r.job()
	}
	topic := func(suffix string) stream.Topic[string, string] {
		return stream.NewTopic(r.topic(suffix), serde.String, serde.String)
	}
	top := stream.New(r.name)
	var in stream.Stream[string, string]
	if r.byPattern {
		in = top.StreamPattern(stream.NewTopicPattern(r.topic("in"), serde.String, serde.String))
	} else {
		in = top.Stream(topic("in"))
	}
	in = in.Filter(func(v string) bool { return v != filteredValue })
	in.GroupByKey().Count("counts").Updates().Map(func(n int64) string { return strconv.FormatInt(n, 10) }).To(topic("out"))
	if r.repartitions() {
		in = in.Repartition("shuffle")
	}
	in.To(topic("echo"))
	return top
}

// produce writes an input record and returns its offset. The counted records of a key have the values 1, 2, 3 and so on.
func (r *run) produce(partition int32, key string, count bool) int64 {
	value := filteredValue
	if count {
		r.mu.Lock()
		value = strconv.Itoa(len(r.inputs[key]) + 1)
		r.inputs[key] = append(r.inputs[key], value)
		r.mu.Unlock()
	}
	record := &kgo.Record{Topic: r.topic("in"), Partition: partition, Key: []byte(key), Value: []byte(value)}
	r.must(r.client.ProduceSync(r.ctx, record).FirstErr())
	return record.Offset
}

// process writes an input record and waits until the job has committed it.
func (r *run) process(partition int32, key string, count bool) {
	r.awaitCommit(r.topic("in"), partition, r.produce(partition, key, count)+1)
}

// produceDensely writes records so fast that the job stops committing early. Under the new protocol, only its other commits send
// AddOffsetsToTxn, and at a short interval no other input of the matrix causes them.
func (r *run) produceDensely(partition int32, key string) {
	for n := 0; n < 400 && r.fault.Fired() == 0; n++ {
		r.produce(partition, key, counted)
		r.must(sleep.For(r.ctx, 200*time.Microsecond))
	}
}

func (r *run) awaitCommit(topic string, partition int32, offset int64) {
	r.await(fmt.Sprintf("the commit of offset %d of %s, partition %d", offset, topic, partition), func() bool {
		offsets, err := r.admin.FetchOffsets(r.ctx, r.name)
		o, ok := offsets.Lookup(topic, partition)
		return err == nil && ok && o.At >= offset
	})
}

// startFeeder writes to each partition at least once per commit interval.
func (r *run) startFeeder() {
	ctx, cancel := context.WithCancel(r.ctx)
	done := make(chan struct{})
	r.stopFeeder = func() { cancel(); <-done }
	r.background.Go(func() {
		defer close(done)
		for n := int32(0); sleep.For(ctx, 45*time.Millisecond) == nil; n++ {
			needsEmptyInterval := r.key == kmsg.OffsetCommit && r.armed.Load()
			r.produce(n%r.partitions, fmt.Sprint("steady-", n%(2*r.partitions)), !needsEmptyInterval)
		}
	})
}

// drain ends the input and waits until all of it is committed.
func (r *run) drain() {
	r.stopFeeder()
	topics := []string{r.topic("in")}
	if r.repartitions() {
		topics = append(topics, r.topic("shuffle-repartition"))
	}
	for _, topic := range topics {
		for partition, end := range r.highWatermarks(topic) {
			r.awaitCommit(topic, partition, end)
		}
	}
}

// highWatermarks returns those of the partitions that are not empty.
func (r *run) highWatermarks(topic string) map[int32]int64 {
	ends := map[int32]int64{}
	r.await("the high watermarks of "+topic, func() bool {
		listed, err := r.admin.ListEndOffsets(r.ctx, topic)
		listed.Each(func(o kadm.ListedOffset) {
			if o.Offset > 0 {
				ends[o.Partition] = o.Offset
			}
		})
		return err == nil && listed.Error() == nil
	})
	return ends
}

// read returns the committed values of a topic by key. It fails if a transaction stays open.
func (r *run) read(topic string) map[string][]string {
	reader, err := r.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	r.must(err)
	defer reader.Close()
	ctx, cancel := context.WithTimeout(r.ctx, stepTimeout)
	defer cancel()
	values := map[string][]string{}
	for ends := r.highWatermarks(topic); len(ends) > 0; {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			r.must(fmt.Errorf("read %s up to %v: %w", topic, ends, err))
		}
		for _, record := range fetches.Records() {
			if !record.Attrs.IsControl() {
				values[string(record.Key)] = append(values[string(record.Key)], string(record.Value))
			}
			if record.Offset+1 >= ends[record.Partition] {
				delete(ends, record.Partition)
			}
		}
	}
	return values
}

// verify checks that every input was counted and copied exactly once.
func (r *run) verify() {
	counts, echoes := r.read(r.topic("out")), r.read(r.topic("echo"))
	for _, key := range slices.Sorted(maps.Keys(r.inputs)) {
		want := r.inputs[key]
		if !risesTo(counts[key], len(want)) {
			r.must(fmt.Errorf("key %s has %d inputs, but its counts are %v", key, len(want), counts[key]))
		}
		if !slices.Equal(echoes[key], want) {
			r.must(fmt.Errorf("key %s has %d inputs, but its copies are %v", key, len(want), echoes[key]))
		}
	}
}

// risesTo reports whether counts strictly increase and end at total. One commit may cover several inputs.
func risesTo(counts []string, total int) bool {
	last := 0
	for _, text := range counts {
		n, err := strconv.Atoi(text)
		if err != nil || n <= last {
			return false
		}
		last = n
	}
	return last == total
}
