package deployments

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// A limitedBank is an application that rejects amounts over a limit, and sums the rest in two stores.
type limitedBank struct {
	*world
	limit     int64
	revisions [2]int // of the stores
	shuffle   string // where the job has a repartition topic: "before" or "after" the check, or nowhere
	redriven  map[dlq.ID]bool
}

func newLimitedBank(w *world, shuffle string) *limitedBank {
	b := &limitedBank{world: w, limit: 10, shuffle: shuffle, redriven: map[dlq.ID]bool{}}
	b.start(b.release)
	return b
}

// release books each payment twice: as it is, and a hundredfold.
func (b *limitedBank) release(top *stream.Topology) {
	limit := b.limit
	amounts := top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed")))
	if b.shuffle == "before" {
		amounts = amounts.Repartition("again")
	}
	amounts = amounts.FlatMap(func(n int64) iter.Seq[int64] { return slices.Values([]int64{n, 100 * n}) }).
		TryMap(func(n int64) (int64, error) {
			if n > limit {
				return 0, errors.New("over the limit")
			}
			return n, nil
		})
	if b.shuffle == "after" {
		amounts = amounts.Repartition("again")
	}
	for i, sink := range []string{"out", "new"} {
		amounts.GroupByKey().Reduce(sink+"-sums", add).Updates().To(topic(sink))
		if b.revisions[i] > 0 {
			top.Backfill(sink+"-sums", b.revisions[i])
		}
	}
}

func (b *limitedBank) pay(n int) {
	b.send("in", 0, fmt.Sprint("ann=", n))
	b.settle()
}

func (b *limitedBank) setLimit(limit int64) {
	b.limit = limit
	b.start(b.release)
}

func (b *limitedBank) fill(stores ...int) {
	for _, i := range stores {
		b.revisions[i]++
	}
	b.deploy(b.release)
	b.settle()
}

// save takes a savepoint, and returns a function that restores it.
func (b *limitedBank) save() func() {
	saved, err := take.Take(b.t.Context(), b.job(b.release), take.Options{Dest: b.dest})
	require.NoError(b.t, err)
	revisions := b.revisions
	return func() {
		b.stop()
		b.revisions = revisions
		o := restore.Options{Savepoint: saved.Location, Execute: true, ReplayOutputs: true, Again: true, NoBackup: true}
		require.NoError(b.t, restore.Run(b.t.Context(), b.job(b.release), o))
		b.correctStaleSinks(b.release)
		b.start(b.release)
		b.settle()
	}
}

// redriveOpen redrives each dead letter once, and returns the doubts of those that streamrun would skip.
func (b *limitedBank) redriveOpen() (doubts []string) {
	letters, err := dlq.Open(b.t.Context(), kafkatest.NewClient(b.t, b.addrs), "failed")
	require.NoError(b.t, err)
	require.NoError(b.t, letters.Each(b.t.Context(), func(l *dlq.Letter) error {
		if doubt := l.Doubt(); doubt != "" {
			doubts = append(doubts, doubt)
		} else if !b.redriven[l.ID] {
			b.redriven[l.ID] = true
			kafkatest.Produce(b.t, b.addrs, l.Record("failed"))
		}
		return nil
	}))
	b.settle()
	return doubts
}

const noLimit = 1 << 40

// finish redrives all dead letters, and checks that both stores have each payment once. A last payment makes them emit their sums.
func (b *limitedBank) finish(paid int) {
	b.setLimit(noLimit)
	b.redriveOpen()
	require.Empty(b.t, b.redriveOpen())
	b.pay(1)
	b.hasRows("out", fmt.Sprint("ann=", 101*(paid+1)))
	b.hasRows("new", fmt.Sprint("ann=", 101*(paid+1)))
}

func TestRedriveAfterARestore(t *testing.T) {
	for _, shuffle := range []string{"nowhere", "before"} {
		t.Run(shuffle, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				b := newLimitedBank(w, shuffle)
				b.pay(20)
				goBack := b.save()
				b.pay(30)
				goBack()
				goBack()
				b.finish(50)
			})
		})
	}
}

func TestRestoreReopensTheLettersWhoseRedriveItUndoes(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		b := newLimitedBank(w, "before")
		b.pay(2)
		b.setLimit(200)
		b.redriveAll() // the savepoint includes this one
		b.pay(3)
		goBack := b.save()
		b.pay(4) // and this one is read again
		b.setLimit(noLimit)
		b.redriveAll()
		goBack()
		goBack()
		require.Len(t, b.openLetters(), 1)
		require.Equal(t, "it was redriven before, but a restore has since returned to a state from before that redrive",
			b.openLetters()[0].Failure().Doubt, "every release recognizes the copies by this text")
		b.hasRows("out", "ann=609")
		_, err := dlq.RedriveAll(t.Context(), kafkatest.NewClient(t, w.addrs), "failed", dlq.RedriveOptions{AllowRepeats: true})
		require.NoError(t, err)
		b.hasRows("out", "ann=909")
		require.Empty(t, b.openLetters())
	})
}

func TestForkHasTheRecordsThatWereRedrivenBeforeItsSavepoint(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		b := newLimitedBank(w, "before")
		b.pay(2)
		b.setLimit(noLimit)
		b.redriveAll()
		fork := b.save()
		w.id, w.dir = "fork", t.TempDir()
		fork()
		require.Contains(t, w.log.String(), "redrive them, and take a new savepoint")
		b.pay(1)
		b.hasRows("out", "ann=303")
	})
}

func TestReplacedRecordIsOutdatedOnlyForTables(t *testing.T) {
	toTable := func(_ *stream.Topology, s paymentStream) {
		s.Repartition("rows").ToTable("last").Updates().To(topic("out"))
	}
	for outdated, r := range []release{screening(20, bookBalances), screening(20, toTable)} {
		simulate(t, func(t *testing.T, w *world) {
			kafkatest.SetTopicConfigs(t, w.addrs, "in", map[string]string{"cleanup.policy": "compact"})
			w.failPayment(r)
			w.send("in", 1, "ann=300")
			result, err := dlq.RedriveAll(t.Context(), kafkatest.NewClient(t, w.addrs), "failed", dlq.RedriveOptions{})
			require.NoError(t, err)
			require.Equal(t, dlq.RedriveResult{ByTopic: map[string]int{}, Refused: 1, Outdated: outdated}, result)
		})
	}
}

func TestRedriveAfterABackfill(t *testing.T) {
	for shuffle, limit := range map[string]int64{"nowhere": 25, "before": noLimit} {
		t.Run(shuffle, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				b := newLimitedBank(w, shuffle)
				b.pay(20)
				b.pay(30)
				b.setLimit(limit)
				b.fill(0)
				b.finish(50)
			})
		})
	}
}

func TestRedriveThatCannotAvoidAFilledStoreReturns(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		b := newLimitedBank(w, "after")
		b.pay(2)
		b.setLimit(noLimit)
		b.fill(0)
		b.redriveOpen()
		require.Equal(t, []string{"a backfill has given the record to out-sums, but not to new-sums"}, b.redriveOpen())
		b.pay(1)
		b.hasRows("out", "ann=303")
	})
}

func TestRedriveAfterARestoreOfAJobWithoutState(t *testing.T) {
	checked := func(bad int64) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed"))).TryMap(rejecting(bad)).To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(checked(2))
		w.send("in", 0, "ann=1")
		w.settle()
		saved, err := take.Take(t.Context(), w.job(checked(2)), take.Options{Dest: w.dest})
		require.NoError(t, err)
		w.send("in", 0, "ann=2")
		w.settle()
		w.stop()
		require.NoError(t, restore.Run(t.Context(), w.job(checked(-1)), restore.Options{Savepoint: saved.Location, Execute: true}))
		w.start(checked(-1))
		w.redrive(nil)
		w.hasRecords("out", "ann=1", "ann=2")
	})
}

// Payments, partial fixes, redrives, backfills, and restores of any earlier savepoint come in a random order.
func TestGeneratedRedriveHistories(t *testing.T) {
	for seed := range tier.Cases(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				random, b, paid := rand.New(rand.NewPCG(uint64(seed), 0)), newLimitedBank(w, "nowhere"), 20
				b.pay(paid)
				savepoints := []func(){b.save()}
				for range 12 {
					step, n := []string{"pay", "fix", "redrive", "fill", "save", "restore"}[random.IntN(6)], random.IntN(100)
					t.Log("step:", step, n)
					switch step {
					case "pay":
						b.pay(n)
						paid += n
					case "fix":
						b.setLimit(b.limit * int64(2+n/5))
					case "redrive":
						b.redriveOpen()
					case "fill":
						b.fill([][]int{{0}, {1}, {0, 1}}[n%3]...)
					case "save":
						savepoints = append(savepoints, b.save())
					case "restore":
						savepoints[n%len(savepoints)]()
					}
				}
				b.finish(paid)
			})
		})
	}
}
