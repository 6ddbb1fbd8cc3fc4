package restore

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// An input is a source or repartition topic of the job.
type input struct {
	node  *graph.Node
	topic string
	saved savepoint.Topic // the zero value if the savepoint lacks the topic

	// offsets holds what is committed, by partition. It is empty for a new source, which the job starts as it would any new source.
	offsets []checkpoint.Offset
	ends    []int64 // last stable offsets of a source
	unknown bool    // the restore is refused because the source has no usable offsets

	// stateMoves is set if stores read the topic directly, and did not do so with its present partition count.
	stateMoves  bool
	formerTasks int32 // saved task count of those stores
}

func (in *input) internal() bool { return in.node.Kind == graph.RepartitionSource }

// savedOffsets returns the offsets of a saved topic, for the partitions that the application read. Missing offsets are -1.
func (r *restore) savedOffsets(t savepoint.Topic) []savepoint.Offset {
	var count int32
	found := map[int32]savepoint.Offset{}
	for _, o := range r.manifest.Offsets {
		if o.Topic == t.Name && o.Offset >= 0 {
			meta, _ := o.Meta()
			found[o.Partition], count = o, max(count, o.Partition+1, meta.Partitions)
			if meta.Partitions == 0 { // another tool has committed it, so it says nothing about the other partitions
				count = max(count, t.Partitions())
			}
		}
	}
	if count == 0 || t.Role != "" { // otherwise a source may have grown between the stop and the savepoint
		count = t.Partitions()
	}
	all := make([]savepoint.Offset, count)
	for p := range count {
		var ok bool
		if all[p], ok = found[p]; !ok {
			all[p] = savepoint.Offset{Topic: t.Name, Partition: p, Offset: -1, Epoch: -1}
		}
	}
	return all
}

// planInputs decides where each input resumes.
func (r *restore) planInputs(ctx context.Context) (err error) {
	if r.opts.Sources != "" && r.opts.Sources != SourcesAtStart {
		if r.given, err = readOffsetsFile(r.opts.Sources); err != nil {
			return err
		}
	}
	for _, sub := range r.plan.Subs {
		for _, n := range sub.Sources {
			if n.ServesEdits() {
				continue
			}
			in := &input{node: n, topic: r.plan.TopicOf(n)}
			r.inputs = append(r.inputs, in)
			if in.internal() {
				in.saved, _ = r.manifest.Topic(r.storedName(in.topic))
				for p := range r.layout.Partitions(in.topic) {
					in.offsets = append(in.offsets, checkpoint.Offset{Topic: in.topic, Partition: p, Epoch: -1})
				}
				continue
			}
			if t, _ := r.manifest.Topic(in.topic); t.Source {
				in.saved = t
			}
			if err := r.planSource(ctx, in); err != nil {
				return err
			}
		}
	}
	for p := range r.given {
		if !slices.ContainsFunc(r.inputs, func(in *input) bool { return in.accepts(p) }) {
			r.report.refuse("%s lists %v, which the job does not read", r.opts.Sources, p)
		}
	}
	return nil
}

// accepts reports whether the operator can give a position for p. That of a repartition topic refers to the saved records.
func (in *input) accepts(p client.TopicPartition) bool {
	if in.internal() {
		return p.Topic == in.saved.Name && p.Partition < in.saved.Partitions()
	}
	return p.Topic == in.topic && int(p.Partition) < len(in.ends)
}

// sourcePartition holds the facts that decide where one partition of a source resumes.
type sourcePartition struct {
	client.TopicPartition
	start, end, highWatermark int64
	saved                     savepoint.Offset // Offset is -1 if there is none
	added                     bool             // the partition was added after the savepoint
	same                      bool             // the saved offset refers to this very topic
	byTime                    int64            // the offset at the time that --sources gives, if any
	checks                    partitionScans   // of the whole topic; each partition adds at most one
}

func (r *restore) planSource(ctx context.Context, in *input) error {
	starts, err := r.listOffsets(ctx, r.admin.ListStartOffsets, in.topic)
	if err != nil {
		return err
	}
	stable, err := r.listOffsets(ctx, r.ends.ListCommittedOffsets, in.topic)
	if err != nil {
		return err
	}
	highWatermarks, err := r.listOffsets(ctx, r.ends.ListEndOffsets, in.topic)
	if err != nil {
		return err
	}
	in.ends = stable[in.topic]
	isGiven := r.opts.Sources == SourcesAtStart
	for p := range r.given {
		isGiven = isGiven || p.Topic == in.topic
	}
	if in.saved.Name == "" && !isGiven {
		return nil
	}
	byTime, err := r.offsetsByTime(ctx, in.topic, highWatermarks[in.topic])
	if err != nil {
		return err
	}
	saved, checks := r.savedOffsets(in.saved), partitionScans{}
	for p := range int32(len(in.ends)) {
		s := sourcePartition{
			TopicPartition: client.Partition(in.topic, p), start: starts[in.topic][p], end: in.ends[p], highWatermark: highWatermarks[in.topic][p],
			saved: savepoint.Offset{Offset: -1}, added: in.saved.Name != "" && int(p) >= len(saved), same: r.isSavedTopic(in.topic),
			byTime: byTime[p], checks: checks,
		}
		if int(p) < len(saved) {
			s.saved = saved[p]
		}
		o := checkpoint.Offset{Topic: in.topic, Partition: p, Offset: r.resumeAt(in, s), Epoch: -1}
		if s.same && o.Offset == s.saved.Offset {
			o.Epoch = s.saved.Epoch
		}
		in.offsets = append(in.offsets, o)
	}
	return checks.run(ctx, r.job.Client)
}

const acceptGap = "--accept-gap"

// resumeAt returns the offset at which a source partition resumes.
func (r *restore) resumeAt(in *input, s sourcePartition) int64 {
	at, isGiven := r.given[s.TopicPartition]
	if r.opts.Sources == SourcesAtStart {
		at, isGiven = position{kind: atStart}, true
	}
	sinks, _ := r.sinkTopics()
	offset := s.saved.Offset
	switch {
	case isGiven:
		return r.resumeAtGiven(in, s, at)
	case !s.same:
		in.unknown = true
		r.report.refuse("the saved offsets do not apply to topic %s, because it is on another cluster, was recreated or is "+
			"new"+remedy.List(
			"add --sources start if it holds only records that follow the savepoint",
			"list all its partitions in --sources FILE",
		), s.Topic)
		return s.start
	case s.added:
		offset = 0
	case offset < 0:
		in.unknown = true
		r.report.refuse("the savepoint has no offsets for some partitions of topic %s; supply them with --sources FILE", s.Topic)
		return s.start
	}
	switch {
	case offset > s.highWatermark:
		r.report.require(r.opts.AcceptGap, acceptGap, "%v, ends at offset %d, before the saved offset %d: it has lost records that "+
			"the state includes", s.TopicPartition, s.highWatermark, offset)
		return s.end
	case slices.Contains(sinks, s.Topic) && r.manifest.Handover == nil && !r.plan.IsReplyTopic(s.Topic):
		r.checkFeedback(in, s)
		return s.end
	case offset < s.start && r.plan.IsReplyTopic(s.Topic):
		r.report.require(r.opts.AcceptGap, acceptGap, "%v, starts at offset %d, but the savepoint resumes at %d: the replies in between "+
			"were deleted, so a saga that was canceled or timed out since the savepoint will continue", s.TopicPartition, s.start, offset)
		return s.start
	case offset < s.start:
		r.report.require(r.opts.AcceptGap, acceptGap, "%v, starts at offset %d, but the savepoint resumes at %d: the records in "+
			"between were deleted and will never be processed", s.TopicPartition, s.start, offset)
		return s.start
	}
	return offset
}

// checkFeedback handles a topic that the job both writes and reads. The job will write its later records again, so it must skip
// the present ones, and must not have left any unread at the cut. That does not hold for the reply topic of a saga.
func (r *restore) checkFeedback(in *input, s sourcePartition) {
	r.report.note("The job writes and reads topic %s, so it resumes at the present end. That is right only if nothing else writes "+
		"to the topic; otherwise give its offsets with --sources FILE.", s.Topic)
	if s.added || int(s.Partition) >= len(in.saved.Ends) {
		return
	}
	cut := in.saved.Ends[s.Partition]
	lag := s.saved.Offset < min(s.start, cut) // deleted, so the offsets in between cannot be shown to be transaction markers
	visit := func(*kgo.Record) error {
		lag = true
		return errEnough
	}
	report := func() {
		if lag {
			r.report.require(r.opts.AcceptGap, acceptGap, "%v, which the job both writes and reads, had unread records at the savepoint; "+
				"they will never be processed", s.TopicPartition)
		}
	}
	s.checks[s.TopicPartition] = partitionScan{max(s.saved.Offset, s.start), min(cut, s.end), visit, report}
}

func (r *restore) resumeAtGiven(in *input, s sourcePartition, at position) int64 {
	offset := at.offset
	switch at.kind {
	case atStart:
		offset = s.start
	case atEnd:
		offset = s.end
	case atTime:
		offset = s.byTime
		r.report.note("Offsets of topic %s that were found by time are approximate: records may be skipped or read again.", s.Topic)
	}
	switch {
	case offset < s.start || offset > s.highWatermark:
		r.report.refuse("--sources: offset %d is outside %v, which holds offsets %d to %d", offset, s.TopicPartition, s.start, s.highWatermark)
	case s.saved.Offset < 0:
		if in.saved.Name != "" && !s.added {
			r.report.note("The savepoint has no offsets of topic %s, so those of --sources cannot be checked. Offsets that are too low "+
				"count records twice, and offsets that are too high skip records.", s.Topic)
		}
	case s.same && offset != s.saved.Offset:
		r.report.require(r.opts.AcceptGap, acceptGap, "%v, would resume at offset %d, but the state was saved at %d: records will be "+
			"skipped or counted twice", s.TopicPartition, offset, s.saved.Offset)
	case !s.same && (at.kind == atOffset || at.kind == atStart):
		r.checkLastRecord(in, s, offset)
	}
	return offset
}

// lookBack is how many offsets before a given one are searched for a data record. The others hold markers or aborted records.
const lookBack = 1000

// checkLastRecord checks an offset in a copy of a topic by the last record that the application had consumed in the original.
func (r *restore) checkLastRecord(in *input, s sourcePartition, offset int64) {
	last, previous := s.saved.Last, ""
	if offset == s.start {
		r.report.note("Topic %s is read from its start. It must hold every record that follows the savepoint, and no other.", s.Topic)
		if lag := savedLag(in.saved, s.saved); lag > 0 {
			r.report.note("At the savepoint, %v, ended %d offsets after the last processed record. Unless those are transaction "+
				"markers, their records must be in the new topic too.", s.TopicPartition, lag)
		}
		if s.saved.Offset > 0 {
			r.comparison.Next.ReplaceSource(s.Topic)
		}
		r.checkNotCopied(s)
		return
	}
	visit := func(rec *kgo.Record) error {
		previous = savepoint.HashRecord(rec.Key, rec.Value)
		return nil
	}
	report := func() {
		switch {
		case last == nil || previous == "":
			r.report.note("The offset of %v, cannot be checked, because the record before it is not available.", s.TopicPartition)
		case previous != last.SHA256:
			r.report.require(r.opts.AcceptGap, acceptGap, "in %v, the record before offset %d is not the last one that the application "+
				"processed (offset %d in the original topic): records will be skipped or counted twice", s.TopicPartition, offset, last.Offset)
		}
	}
	s.checks[s.TopicPartition] = partitionScan{max(s.start, offset-lookBack), min(offset, s.end), visit, report}
}

// checkNotCopied detects the likeliest misuse of --sources start: a topic that was copied whole, with its offsets.
func (r *restore) checkNotCopied(s sourcePartition) {
	last := s.saved.Last
	if last == nil || last.Offset < s.start {
		return
	}
	copied := false
	visit := func(rec *kgo.Record) error {
		copied = rec.Timestamp.UnixMilli() == last.Timestamp && savepoint.HashRecord(rec.Key, rec.Value) == last.SHA256
		return nil
	}
	report := func() {
		if copied {
			r.report.require(r.opts.AcceptGap, acceptGap, "%v, holds records that the application has already processed, up to offset "+
				"%d: from its start they will be counted twice (--sources FILE avoids that)", s.TopicPartition, last.Offset)
		}
	}
	s.checks[s.TopicPartition] = partitionScan{last.Offset, min(last.Offset+1, s.end), visit, report}
}

func savedLag(t savepoint.Topic, o savepoint.Offset) int64 {
	if int(o.Partition) >= len(t.Ends) {
		return 0
	}
	return t.Ends[o.Partition] - o.Offset
}

// firstUnread returns the offset of the first unprocessed record in a saved repartition partition. Processed records are purged
// only now and then, so without a committed offset the operator must decide.
func (r *restore) firstUnread(ctx context.Context, t savepoint.Topic, f savepoint.File, saved savepoint.Offset) (int64, error) {
	p := client.Partition(t.Name, f.Partition)
	at, isGiven := r.given[p]
	switch {
	case saved.Offset >= 0:
		if isGiven {
			r.report.refuse("%s lists %v, but the savepoint has its offset; remove the line", r.opts.Sources, p)
		}
		return saved.Offset, nil
	case !isGiven:
	case at.kind == atStart:
		return 0, nil
	case at.kind == atEnd:
		return t.Ends[f.Partition], nil
	case at.kind == atOffset:
		return at.offset, nil
	}
	found, err := r.saved.HasDataRecords(ctx, f)
	if found {
		r.report.refuse("the savepoint has no offset for %v, which holds records"+remedy.List(
			"if the application had no lag when it stopped, add the line %s,%d,end to --sources FILE",
			"otherwise give its offset there",
		), p, t.Name, f.Partition)
	}
	return 0, err
}
