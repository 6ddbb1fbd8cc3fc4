package realistic

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// eventRate is the number of records per second of event time. It is the same in all loads, so that state expires as fast as it is
	// added. Otherwise a slow load would pay for deleting the rows of a fast one.
	eventRate = 5_000

	backlogBatch = 100                   // records per batch in a backlog, which compress to about the Java producer's batch.size
	sendEvery    = 10 * time.Millisecond // the time between produce requests at a steady rate
)

// The loads other than steady rates, whose names are their records per second.
const (
	tableLoad   = "table"
	jitLoad     = "jit"
	warmUpLoad  = "warm-up"
	backlogLoad = "backlog"
	idleLoad    = "idle"
)

// A batch is an encoded and compressed record batch.
type batch struct {
	topic     string
	partition int32
	records   int32
	encoded   []byte
}

// A phase is the input of one load. It is encoded once and sent to every system.
type phase struct {
	load       string
	rate       int       // records per second; 0 unless the load is steady
	requests   [][]batch // the contents of each produce request
	first, end int32     // the range of input record numbers
	outputs    int       // the number of records before end, in all phases, that cause an output
}

// sentAfter returns the time from the start of a steady phase to the request with record n.
func (p *phase) sentAfter(n int32) time.Duration {
	return time.Duration(int64(n-p.first)*int64(time.Second/sendEvery)/int64(p.rate)) * sendEvery
}

// An input is all phases of one application.
type input struct {
	source
	phases []*phase

	generator *generator
	batcher   *batcher
	eventTime time.Time
	records   int32
	outputs   int
}

// newInputs generates the input of each application of a workload.
func newInputs(w workload, s settings) (inputs []*input) {
	for _, loads := range s.loadsByApplication(w) {
		inputs = append(inputs, newInput(w, s, loads))
	}
	return inputs
}

// newInput generates the input of one application. Event time is simulated, and ends before the current time.
func newInput(w workload, s settings, loads []string) *input {
	span := time.Duration(s.inputRecords(w)) * time.Second / eventRate
	in := &input{source: w.source(s), generator: newGenerator(), batcher: newBatcher()}
	in.eventTime = time.Now().Add(-span - windowSize).Truncate(windowSize)
	if slices.Contains(w.topics, customersTopic) {
		in.addTable()
	}
	for _, load := range loads {
		switch load {
		case jitLoad:
			in.addSteady(load, eventRate, int(s.jitRecords()))
		case warmUpLoad:
			in.addBacklog(load, s.warmUp)
		case backlogLoad:
			in.addBacklog(load, s.records)
		case idleLoad:
			in.add(&phase{load: load}, 0, nil)
		default:
			rate, _ := strconv.Atoi(load) // validated with the flags
			in.addSteady(load, rate, int(s.steadyRecords(w, rate)))
		}
	}
	return in
}

func (in *input) addTable() {
	p := &phase{load: tableLoad}
	for customer := range customers {
		in.batcher.add(event{customersTopic, customerKey(customer), appendCustomerJSON(nil, customer)}, in.eventTime.UnixMilli()-1)
		if (customer+1)%(partitions*backlogBatch) == 0 || customer == customers-1 {
			p.requests = append(p.requests, in.batcher.flush())
		}
	}
	in.phases = append(in.phases, p)
}

func (in *input) addBacklog(load string, records int) {
	p := &phase{load: load}
	in.add(p, records, func(n int32) int { return int(n-p.first) / (partitions * backlogBatch) })
}

func (in *input) addSteady(load string, rate, records int) {
	p := &phase{load: load, rate: rate}
	in.add(p, records, func(n int32) int { return int(p.sentAfter(n) / sendEvery) })
}

// add generates the records of a phase. requestOf assigns them to produce requests.
func (in *input) add(p *phase, records int, requestOf func(n int32) int) {
	p.first, p.end = in.records, in.records+int32(records)
	for n := p.first; n < p.end; n++ {
		for len(p.requests) < requestOf(n) {
			p.requests = append(p.requests, in.batcher.flush())
		}
		ms := in.eventTime.UnixMilli() + int64(n-p.first)*1000/eventRate
		e, causesOutput := in.next(in.generator, n, ms)
		in.batcher.add(e, ms)
		if causesOutput {
			in.outputs++
		}
	}
	p.requests, p.outputs = append(p.requests, in.batcher.flush()), in.outputs
	in.phases, in.records = append(in.phases, p), p.end
	in.eventTime = in.eventTime.Add(time.Duration(records) * time.Second / eventRate)
}

// A batcher collects records in one batch per partition, like a producer with Kafka's default partitioner and lz4.
type batcher struct {
	partitioner kgo.TopicPartitioner
	compressor  kgo.Compressor
	open        map[string]*[partitions]kmsg.RecordBatch
	scratch     []byte
	compressed  bytes.Buffer
}

func newBatcher() *batcher {
	compressor, _ := kgo.DefaultCompressor(kgo.Lz4Compression()) // fails only for unknown codecs
	return &batcher{
		partitioner: kgo.StickyKeyPartitioner(nil).ForTopic(""), compressor: compressor, open: map[string]*[partitions]kmsg.RecordBatch{},
	}
}

func (b *batcher) add(e event, ms int64) {
	if b.open[e.topic] == nil {
		b.open[e.topic] = new([partitions]kmsg.RecordBatch)
	}
	open := &b.open[e.topic][b.partitioner.Partition(&kgo.Record{Key: e.key}, partitions)]
	if open.NumRecords == 0 {
		open.FirstTimestamp = ms
	}
	record := kmsg.Record{TimestampDelta64: ms - open.FirstTimestamp, OffsetDelta: open.NumRecords, Key: e.key, Value: e.value}
	b.scratch = record.AppendTo(b.scratch[:0])
	body := b.scratch[1:] // without the length, which is still zero
	open.Records = append(binary.AppendVarint(open.Records, int64(len(body))), body...)
	open.MaxTimestamp, open.LastOffsetDelta = ms, open.NumRecords
	open.NumRecords++
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// flush encodes the open batches.
func (b *batcher) flush() (batches []batch) {
	const lengthAt, lengthEnd, crcAt, crcEnd = 8, 12, 17, 21 // positions in a batch's header
	for topic, open := range b.open {
		for partition, rb := range open {
			if rb.NumRecords == 0 {
				continue
			}
			open[partition] = kmsg.RecordBatch{Records: rb.Records[:0]}
			b.compressed.Reset()
			records, codec := b.compressor.Compress(&b.compressed, rb.Records)
			rb.Records, rb.Attributes, rb.Magic = records, int16(codec), 2
			rb.PartitionLeaderEpoch, rb.ProducerID, rb.ProducerEpoch, rb.FirstSequence = -1, -1, -1, -1
			encoded := rb.AppendTo(nil)
			binary.BigEndian.PutUint32(encoded[lengthAt:], uint32(len(encoded)-lengthEnd))
			binary.BigEndian.PutUint32(encoded[crcAt:], crc32.Checksum(encoded[crcEnd:], castagnoli))
			batches = append(batches, batch{topic, int32(partition), rb.NumRecords, encoded})
		}
	}
	return batches
}
