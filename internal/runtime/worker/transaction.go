package worker

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
)

// transaction tracks the current commit interval: the work between two commits, which under exactly-once is one Kafka
// transaction. It belongs to the worker goroutine.
type transaction struct {
	cfg     *Config
	session *session

	interval int64                 // number of the last committed interval; the current one is interval+1
	began    time.Time             // when the current interval did its first work; zero if it has done none
	controls *task.WatermarkWriter // writes watermark records to repartition topics
	marks    []commitMark          // commits whose rows may not be in Pebble yet, oldest first
	batcher  fetchBatcher
	outdated outdatedInputs
	queues   queueLimits
	turn     fetchTurn

	cacheBytes     int64 // size of the store caches after the last commit
	lastCommitEnd  time.Time
	lastCommitTook time.Duration // includes the post-commit work
}

// commitMark records the time of a commit, for scheduling write-behind.
type commitMark struct {
	number int64
	at     time.Time
}

// reset discards the current interval after an abort or at the start of a session. Interval numbers keep increasing.
func (tx *transaction) reset() {
	tx.began, tx.marks, tx.turn = time.Time{}, nil, fetchTurn{}
	tx.batcher = fetchBatcher{allowed: allowsBatching(tx.cfg)}
	tx.outdated = outdatedInputs{pending: map[input]time.Time{}}
	tx.session.client.Batch(false)
	tx.controls = tx.cfg.newWatermarkWriter()
}

// allowsBatching reports whether records may wait until shortly before the commit. Under at-least-once, output is visible at once, and
// asynchronous calls need the whole interval. Global tables are updated meanwhile, so a lookup would see later rows.
func allowsBatching(cfg *Config) bool {
	async := slices.ContainsFunc(cfg.Plan.Nodes, func(n *graph.Node) bool { return n.Buffers || n.Op == graph.MapDurable })
	return cfg.Client.Transactional && cfg.Bounded == nil && !async && len(cfg.Plan.Globals) == 0
}

// markActive starts the commit timer, unless it is already running.
func (tx *transaction) markActive() {
	if tx.began.IsZero() {
		tx.began = time.Now()
	}
}

// recordCommitDuration records that the commit that started at began has just completed.
func (tx *transaction) recordCommitDuration(began time.Time) {
	tx.lastCommitEnd = time.Now()
	tx.lastCommitTook = tx.lastCommitEnd.Sub(began)
}

// isClean reports whether there is no uncommitted work.
func (tx *transaction) isClean(running []*task.Task) bool {
	if !tx.began.IsZero() || tx.session.client.Sent() > 0 {
		return false
	}
	for _, t := range running {
		if t.Changed() {
			return false
		}
	}
	return true
}

// due returns the time of the next commit. Under continuous load, commits start one commit interval apart: the duration
// of the previous commit counts towards the interval, but for at most a quarter of it, so that slow commits leave time
// for processing. Processing also gets at least half the duration of the previous commit, which balances throughput and
// latency with distant brokers.
func (tx *transaction) due() time.Time {
	due, maxCredit := tx.cfg.CommitInterval, tx.cfg.CommitInterval/4
	if tx.began.Sub(tx.lastCommitEnd) < maxCredit {
		due = max(due-min(tx.lastCommitTook, maxCredit), tx.lastCommitTook/2)
	}
	return tx.began.Add(due + min(tx.batcher.overrun(), maxCredit))
}

func (tx *transaction) newLog(ctx context.Context, running []*task.Task, grants []assignor.Grant) *commitLog {
	return &commitLog{
		Fence:            client.Fence{Client: tx.session.client, Grants: grants},
		timeout:          tx.cfg.Client.TransactionTimeout,
		sourcesUnchanged: tx.checkGrowth(ctx, running),
	}
}

// pollTimeout returns how long a poll may block without delaying the next commit.
func (tx *transaction) pollTimeout() time.Duration {
	if tx.began.IsZero() {
		return tick
	}
	return min(tick, max(time.Until(tx.due()), time.Microsecond))
}
