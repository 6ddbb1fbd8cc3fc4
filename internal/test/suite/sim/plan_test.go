package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
)

// A plan is the complete schedule of a simulation, generated from a seed.
type plan struct {
	seed     uint64
	kind     string // names the job
	job      func(rng *rand.Rand, n int) job
	records  int
	duration time.Duration // time over which the input is produced
	runs     [][]runSpec   // consecutive runs of each process
	faults   []fault
	markers  time.Duration // delay of transaction markers
	standbys int           // standby replicas per task
	pauses   []userPause
}

// onKafka3 reports whether the broker offers only the original transaction protocol.
func (p plan) onKafka3() bool { return p.seed%3 == 0 }

// A runSpec describes one run of a process, from start to exit.
type runSpec struct {
	after      time.Duration // delay after the previous run
	duration   time.Duration // upper limit
	end        exitMode
	at         checkpoint.Point // crash point
	nth        int              // crash on the nth visit
	unsynced   int              // percentage of unsynced data that survives a crash
	newDisk    bool             // the next run starts with an empty disk
	workers    int
	commits    time.Duration
	checkpoint time.Duration
	purges     time.Duration
	fetch      int32 // bytes
	bulk       bool  // state is restored in bulk
}

// An exitMode is the way a run ends.
type exitMode string

const (
	crashes exitMode = "crashes" // at the crash point, or when the duration has elapsed
	stops   exitMode = "stops"   // keeps its group membership
	leaves  exitMode = "leaves"
)

// A fault is a scheduled network or broker failure.
type fault struct {
	at       time.Duration
	kind     string
	process  int
	duration time.Duration
	request  kmsg.Key
	code     *kerr.Error
}

const (
	pause         = "is paused"
	cutOff        = "has no connection"
	rejectRequest = "the broker refuses"
	loseResponse  = "an answer is lost"
)

func (l runSpec) String() string {
	how := string(l.end)
	if l.end == crashes {
		how = fmt.Sprintf("crashes at %s (visit %d) or at the end, keeping %d%% of unsynced data", l.at, l.nth, l.unsynced)
	}
	if l.newDisk {
		how += "; its disk is lost"
	}
	return fmt.Sprintf("after %v runs for %v and %s (workers %d, commits %v, checkpoints %v, purges %v, fetches %d, bulk %t)",
		l.after, l.duration, how, l.workers, l.commits, l.checkpoint, l.purges, l.fetch, l.bulk)
}

func (t fault) String() string {
	switch t.kind {
	case rejectRequest:
		return fmt.Sprintf("at %v the broker rejects a %s request: %s", t.at, t.request.Name(), t.code.Message)
	case loseResponse:
		return fmt.Sprintf("at %v process %d loses its connection before a %s response", t.at, t.process, t.request.Name())
	}
	return fmt.Sprintf("at %v process %d %s for %v", t.at, t.process, t.kind, t.duration)
}

func (p plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %s, %d records in %v, transaction markers delayed by %v, %d standbys, Kafka 3: %t\n",
		p.seed, p.kind, p.records, p.duration, p.markers, p.standbys, p.onKafka3())
	for i, runs := range p.runs {
		for _, l := range runs {
			fmt.Fprintf(&b, "  process %d %v\n", i, l)
		}
	}
	for _, t := range p.faults {
		fmt.Fprintf(&b, "  %v\n", t)
	}
	for _, u := range p.pauses {
		fmt.Fprintf(&b, "  after %v a user pauses the job for %v\n", u.after, u.duration)
	}
	return b.String()
}

// points are the crash points.
var points = []checkpoint.Point{
	checkpoint.AfterPoll, checkpoint.AfterProcess, checkpoint.AfterFlush, checkpoint.BeforeOffsets, checkpoint.AfterOffsets,
	checkpoint.BeforeEnd, checkpoint.AfterEnd, checkpoint.BeforeWrite, checkpoint.DuringWrite,
}

// generatePlan derives a plan from a seed.
func generatePlan(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 1))
	p := plan{seed: seed, kind: pick(rng, slices.Sorted(keys(jobs))...), records: 40 + rng.IntN(200)}
	p.job = jobs[p.kind]
	p.duration = time.Duration(2+rng.IntN(20)) * time.Second
	processes := pick(rng, 1, 1, 2, 2, 3)
	for range processes {
		var runs []runSpec
		for range 1 + rng.IntN(3) {
			runs = append(runs, generateRun(rng, p.duration))
		}
		p.runs = append(p.runs, runs)
	}
	for range rng.IntN(4) {
		p.faults = append(p.faults, generateFault(rng, p.duration, processes))
	}
	slices.SortFunc(p.faults, func(a, b fault) int { return int(a.at - b.at) })
	p.markers = pick(rng, 0, 0, 30*time.Millisecond, 300*time.Millisecond)
	p.standbys = pick(rng, 0, 0, 1, 2)
	return p
}

func generateRun(rng *rand.Rand, lasts time.Duration) runSpec {
	l := runSpec{
		duration: time.Duration(1 + rng.Int64N(int64(lasts))), end: pick(rng, crashes, crashes, crashes, stops, leaves),
		at: pick(rng, points...), nth: 1 + rng.IntN(20), unsynced: pick(rng, 0, 50, 100, 100), newDisk: rng.IntN(8) == 0,
		workers: 1 + rng.IntN(2), commits: pick(rng, 10*time.Millisecond, 50*time.Millisecond, 200*time.Millisecond, time.Second),
		checkpoint: pick(rng, 20*time.Millisecond, 500*time.Millisecond, 5*time.Second), purges: pick(rng, 50*time.Millisecond, time.Second),
		fetch: pick[int32](rng, 200, 1000, 1<<20), bulk: rng.IntN(3) == 0,
	}
	if rng.IntN(2) == 0 {
		l.after = time.Duration(rng.Int64N(int64(3 * time.Second)))
	}
	return l
}

func generateFault(rng *rand.Rand, lasts time.Duration, processes int) fault {
	t := fault{
		at:       time.Duration(rng.Int64N(int64(lasts))),
		kind:     pick(rng, pause, cutOff, rejectRequest, rejectRequest, loseResponse, loseResponse),
		process:  rng.IntN(processes),
		duration: time.Duration(rng.Int64N(int64(time.Second))),
	}
	if rng.IntN(3) > 0 { // exceed the session timeout
		t.duration += 6 * time.Second
	}
	switch t.kind {
	case rejectRequest:
		r := pick(rng, brokerErrors...)
		t.request, t.code = r.request, pick(rng, r.codes...)
	case loseResponse:
		t.request = pick(rng, kmsg.EndTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit, kmsg.Produce, kmsg.Fetch, kmsg.JoinGroup, kmsg.InitProducerID)
	}
	return t
}

// A brokerError lists the error codes to inject for one request type.
type brokerError struct {
	request kmsg.Key
	codes   []*kerr.Error
}

// brokerErrors lists documented error codes from which an app must recover.
var brokerErrors = []brokerError{
	{kmsg.Produce, []*kerr.Error{
		kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.KafkaStorageError, kerr.OutOfOrderSequenceNumber,
		kerr.InvalidProducerEpoch, kerr.TransactionAbortable, kerr.InvalidTxnState, kerr.ProducerFenced, kerr.ConcurrentTransactions,
	}},
	{kmsg.TxnOffsetCommit, []*kerr.Error{
		kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.RebalanceInProgress,
		kerr.ConcurrentTransactions, kerr.InvalidProducerEpoch, kerr.TransactionAbortable, kerr.InvalidTxnState, kerr.RequestTimedOut,
	}},
	{kmsg.EndTxn, []*kerr.Error{
		kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.ConcurrentTransactions, kerr.CoordinatorNotAvailable, kerr.ProducerFenced,
	}},
	{kmsg.OffsetCommit, []*kerr.Error{kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.NotCoordinator, kerr.RebalanceInProgress}},
	{kmsg.InitProducerID, []*kerr.Error{
		kerr.ConcurrentTransactions, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.RequestTimedOut,
	}},
	{kmsg.OffsetFetch, []*kerr.Error{kerr.UnstableOffsetCommit, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator}},
	{kmsg.Heartbeat, []*kerr.Error{kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.RebalanceInProgress, kerr.NotCoordinator}},
	{kmsg.JoinGroup, []*kerr.Error{kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.UnknownMemberID}},
	{kmsg.SyncGroup, []*kerr.Error{kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.NotCoordinator}},
	{kmsg.Fetch, []*kerr.Error{kerr.NotLeaderForPartition, kerr.KafkaStorageError, kerr.UnknownTopicOrPartition,
		kerr.UnknownLeaderEpoch, kerr.OffsetOutOfRange}},
	{kmsg.ListOffsets, []*kerr.Error{kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.OffsetNotAvailable}},
}
