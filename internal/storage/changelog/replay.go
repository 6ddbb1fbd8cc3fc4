package changelog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A replay is the work of one call of Restore. Replays that share a consumer finish, fail and are canceled independently.
type replay struct {
	// turn guards the jobs, and is closed when Restore has returned and its stores may have another owner. It is a channel because it is held
	// during disk writes, and simulated time stops while a goroutine waits for a mutex.
	turn chan struct{}
	jobs []*job

	// These fields belong to the consumer.
	fetched  []kgo.FetchTopicPartition
	ended    bool
	complete bool // it ended with all jobs at their ends
	loggedAt time.Time
}

// use calls f with exclusive access to the jobs. It ends the replay instead if Restore has returned.
func (p *replay) use(f func()) {
	if _, ok := <-p.turn; !ok {
		p.ended = true
		return
	}
	defer func() { p.turn <- struct{}{} }()
	f()
}

const (
	// progressInterval is how often a long restoration logs its progress.
	progressInterval = 5 * time.Second
	stallWarnAfter   = 10 * time.Second
	// concurrentWrites is how many replays of one consumer write to their stores at a time.
	concurrentWrites = 4
)

// replay reads the jobs' partitions up to their ends.
func (r *Restorer) replay(ctx context.Context, jobs []*job, consume func(context.Context, *replay) error) error {
	if len(jobs) == 0 {
		return nil
	}
	for _, j := range jobs {
		r.Progress.Restores.Add(1)
		r.Progress.Remaining.Add(j.end - j.next)
	}
	p := &replay{jobs: jobs, turn: make(chan struct{}, 1)}
	p.turn <- struct{}{}
	err := consume(ctx, p)
	<-p.turn
	close(p.turn)
	for _, j := range jobs {
		r.Progress.Remaining.Add(j.next - j.end)
	}
	return err
}

func (r *Restorer) isBulk(j *job) bool { return j.end-j.next >= cmp.Or(r.BulkFrom, BulkFrom) }

// consumeShared runs a small replay together with concurrent ones, because each consumer loads the metadata of whole topics.
func (r *Restorer) consumeShared(ctx context.Context, p *replay) error {
	_, err := r.replays.Do(ctx, func(ctx context.Context, replays []*replay, finish func(*replay, struct{}, error)) error {
		c, _, err := r.Slots.take(ctx)
		if err != nil {
			return err
		}
		defer r.Slots.release(c)
		return r.consume(ctx, c, replays, func(p *replay, err error) { finish(p, struct{}{}, err) })
	}, p)
	return err
}

// consumeAlone runs a replay that needs the whole sort buffer of a slot, which the caller must hold.
func (r *Restorer) consumeAlone(ctx context.Context, c *consumer, p *replay) (outcome error) {
	if err := r.consume(ctx, c, []*replay{p}, func(_ *replay, err error) { outcome = err }); err != nil {
		return err
	}
	return outcome
}

// consume runs replays with one consumer, and calls finish with the outcome of each.
func (r *Restorer) consume(ctx context.Context, c *consumer, replays []*replay, finish func(*replay, error)) error {
	open, from := r.begin(replays)
	if len(open) == 0 {
		return nil
	}
	defer func() {
		if slices.ContainsFunc(replays, func(p *replay) bool { return !p.complete }) {
			c.close()
		}
	}()
	if err := c.seek(ctx, r, from); err != nil {
		return err
	}
	for fetchedAt := r.Now(); len(open) > 0; {
		pctx, cancel := context.WithTimeout(ctx, progressInterval)
		fetches := c.client.PollFetches(pctx)
		cancel()
		if err := cmp.Or(ctx.Err(), distribute(fetches, open)); err != nil {
			return err
		}
		if err := r.pace(ctx, fetches); err != nil {
			return err
		}
		if fetches.NumRecords() > 0 {
			fetchedAt = r.Now()
		}
		r.advanceAll(replays, r.Now().Sub(fetchedAt), finish)
		ended := map[string][]int32{}
		for at, p := range open {
			if p.ended {
				ended[at.Topic] = append(ended[at.Topic], at.Partition)
				delete(open, at)
			}
		}
		c.client.PauseFetchPartitions(ended)
	}
	return nil
}

// begin returns the replay and the first offset of each partition.
func (r *Restorer) begin(replays []*replay) (map[client.TopicPartition]*replay, map[client.TopicPartition]int64) {
	open, from := map[client.TopicPartition]*replay{}, map[client.TopicPartition]int64{}
	for _, p := range replays {
		p.loggedAt = r.Now()
		p.use(func() {
			for _, j := range p.jobs {
				if r.isBulk(j) {
					j.bulk = j.Part.Bulk(j.Sessions, r.BulkBytes/int64(len(p.jobs)))
				}
				from[j.TopicPartition()] = j.next
				open[j.TopicPartition()] = p
			}
		})
	}
	return open, from
}

// distribute passes fetched partitions to their replays. It returns the first error that concerns more than one partition.
func distribute(fetches kgo.Fetches, open map[client.TopicPartition]*replay) (err error) {
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if p := open[client.Partition(fetched.Topic, fetched.Partition)]; p != nil {
			p.fetched = append(p.fetched, fetched)
		} else if fetched.Partition < 0 {
			err = cmp.Or(err, partitionError(fetched.Topic, fetched.Partition, fetched.Err))
		}
	})
	return err
}

// pace precedes the writes, because the callers of finished replays would not wait for it.
func (r *Restorer) pace(ctx context.Context, fetches kgo.Fetches) error {
	if r.Pace == nil {
		return nil
	}
	var bytes int64
	for rec := range fetches.RecordsAll() {
		if !rec.Attrs.IsControl() {
			bytes += int64(len(rec.Key) + len(rec.Value))
		}
	}
	return r.Pace(ctx, bytes)
}

func (r *Restorer) advanceAll(replays []*replay, waited time.Duration, finish func(*replay, error)) {
	var writes errgroup.Group
	writes.SetLimit(concurrentWrites)
	for _, p := range replays {
		if p.ended {
			continue
		}
		writes.Go(func() error {
			p.use(func() {
				if done, err := r.advance(p, waited); done || err != nil {
					p.ended, p.complete = true, done
					finish(p, err)
				}
			})
			p.fetched = nil
			return nil
		})
	}
	_ = writes.Wait() // errors go to finish
}

// advance writes the fetched records of a replay, and reports whether it is complete. The consumer has had no records for waited.
func (r *Restorer) advance(p *replay, waited time.Duration) (done bool, err error) {
	for _, fetched := range p.fetched {
		at := client.Partition(fetched.Topic, fetched.Partition)
		j := p.jobs[slices.IndexFunc(p.jobs, func(j *job) bool { return j.TopicPartition() == at })]
		if err := r.applyFetched(j, fetched); err != nil {
			return false, err
		}
	}
	if now := r.Now(); now.Sub(p.loggedAt) >= progressInterval {
		p.loggedAt = now
		r.logProgress(p.jobs, waited)
	}
	return !slices.ContainsFunc(p.jobs, func(j *job) bool { return j.next < j.end }), nil
}

func (r *Restorer) logProgress(jobs []*job, waited time.Duration) {
	for _, j := range jobs {
		if j.next >= j.end {
			continue
		}
		if waited > stallWarnAfter {
			r.Log.Warn("state restoration is stalled, possibly by an open transaction in the changelog; if that lasts, "+
				"look for one with streamrun txn list --topic TOPIC", "topic", j.Topic,
				"partition", j.Part.Number(), "position", j.next, "end", j.end, "waited", waited.Round(time.Second))
		}
		r.Log.Info("restoring", "store", j.Part.Name(), "partition", j.Part.Number(), "records_left", j.end-j.next,
			"records_left_in_all", r.Progress.Remaining.Load())
	}
}
