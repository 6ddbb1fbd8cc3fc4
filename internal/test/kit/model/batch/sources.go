package batch

import (
	"slices"

	"github.com/weirstream/weir/internal/test/kit/model"
)

// A reader assigns carried watermarks and positions to the records of a topic.
type reader struct {
	job        *Job
	node       int
	precedence int
	highest    []int64 // event time, by partition
	offset     int
}

func (it *interpreter) newReader(node int) *reader {
	highest := slices.Repeat([]int64{model.None}, it.Partitions)
	return &reader{job: it.Job, node: node, precedence: it.layout.precedence(it.layout.entry[node]), highest: highest}
}

func (rd *reader) read(r Record) record {
	n, p := rd.job.Nodes[rd.node], rd.job.Partition(r.Key)
	out := record{Record: r, carried: rd.highest[p] - n.A, lane: laneOf(rd.node, p)}
	if r.Deleted && n.Timestamps {
		out.Time = rd.job.KafkaTime() // and it has no event time that could move the watermark
	} else {
		rd.highest[p] = max(rd.highest[p], r.Time)
	}
	if rd.job.SourcesGrow { // it is not known which other keys share its partition
		out.carried, out.vague, out.lane = r.Time-1-n.A, true, laneOf(rd.node, r.Key)
	}
	rd.offset++
	if out.position = (position{2, rd.highest[p], rd.precedence, rd.offset}); n.Early || n.Op == Global {
		out.position.phase = 1
	}
	return out
}

// readSource reads all input of a source. A tombstone without an event time is read right before the next value of its partition,
// or at its Kafka timestamp if there is none.
func (rd *reader) readSource() (records []record) {
	for _, in := range rd.job.Records {
		if in.Source == rd.node {
			records = append(records, rd.read(in.record()))
		}
	}
	next := slices.Repeat([]int64{rd.job.KafkaTime()}, rd.job.Partitions)
	for i, r := range slices.Backward(records) {
		if p := rd.job.Partition(r.Key); r.Deleted && rd.job.Nodes[rd.node].Timestamps {
			records[i].position.time = next[p]
		} else {
			next[p] = r.position.time
		}
	}
	return records
}

func (rd *reader) flow(records []record) flow {
	n := rd.job.Nodes[rd.node]
	f := flow{records: records, early: n.Early, later: !n.Early, direct: true}
	for k, r := range records {
		records[k].at = reading(rd.job.Partition(r.Key), rank{time: r.position.time, input: rd.precedence, offset: r.position.offset})
		records[k].stamp = r.carried
	}
	for _, t := range rd.highest {
		f.reached = append(f.reached, t-n.A)
	}
	return f
}

func (in Input) record() Record {
	if in.Deleted {
		return Record{Key: in.Key, Time: in.Time, Deleted: true}
	}
	return Record{Key: in.Key, Value: in.Value(), Time: in.Time}
}

func (it *interpreter) source(i int, n Node) flow {
	require(!n.Early || (it.Ending == Heartbeat || it.Ending == Bounded) && !it.has(Cut), "partitions go idle before their records arrive")
	rd := it.newReader(i)
	records := rd.readSource()
	if n.Op == Stream {
		return rd.flow(records)
	}
	return toTable(rd.flow(records), 0)
}

// inReadOrder sorts the input by position.
func (it *interpreter) inReadOrder() []Input {
	unread, positions, order := map[int][]record{}, make([]position, len(it.Records)), make([]int, len(it.Records))
	for i, in := range it.Records {
		if unread[in.Source] == nil {
			unread[in.Source] = it.newReader(in.Source).readSource()
		}
		positions[i], order[i], unread[in.Source] = unread[in.Source][0].position, i, unread[in.Source][1:]
	}
	slices.SortFunc(order, func(a, b int) int { return positions[a].compare(positions[b]) })
	sorted := make([]Input, len(order))
	for i, at := range order {
		sorted[i] = it.Records[at]
	}
	return sorted
}

// writerOf returns an interpreter for the job that writes the topic of a Cut.
func (it *interpreter) writerOf(cut Node) *interpreter {
	writer := *it.Job
	writer.Ending, writer.Rescaled = Bounded, false
	return newInterpreter(&writer, cut.In, it.sizes)
}

// cut runs the job that writes a topic to its end, and reads the topic as a source.
func (it *interpreter) cut(i int, n Node) flow {
	written := it.writerOf(n).flow(n.In[0]).written()
	partitions := make([][]record, it.Partitions)
	for _, r := range written.records {
		partitions[it.Partition(r.Key)] = append(partitions[it.Partition(r.Key)], r)
	}
	rd := it.newReader(i)
	var records []record
	var limit Limit
	for p, list := range partitions {
		first := len(records)
		for _, r := range list {
			records = append(records, rd.read(r.Record))
		}
		placeWrongTimes(records[first:])
		if written.loose || !inOneLane(list) { // any record of the partition may be ahead of any other
			limit = byCut
			for k, r := range list {
				records[first+k] = record{Record: r.Record, carried: rd.highest[p] - n.A, vague: true, lane: laneOf(i, r.lane)}
			}
		}
	}
	f := rd.flow(records).limited(limit)
	if f.loose = written.loose; f.loose {
		f.reached = slices.Repeat([]int64{model.None}, it.Partitions)
	}
	return f
}

// placeWrongTimes sets the order times of one partition of a Cut. A tombstone without an event time has its Kafka timestamp there, which is
// decades ahead. It takes the next earlier time if such records behind it outnumber the others by five.
func placeWrongTimes(partition []record) {
	reached := model.None
	for k, r := range partition {
		lead, rest := 0, partition[k+1:]
		isInGap := func(next record) bool { return reached-1000 <= next.Time && next.Time < LoadTime }
		for i := 0; i < len(rest) && lead < 5; i++ {
			if isInGap(rest[i]) {
				lead++
			} else {
				lead--
			}
		}
		if r.Time >= LoadTime && reached != model.None && lead == 5 {
			r.Time = rest[slices.IndexFunc(rest, isInGap)].Time
		}
		reached = max(reached, r.Time)
		partition[k].position.time = reached
	}
}
