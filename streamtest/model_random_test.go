package streamtest_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/internal/test/tier"
	"github.com/weirstream/weir/streamtest"
)

// A randomCase is one random run, played by the engine and by a model.
type randomCase interface {
	check(t testing.TB) (diff string)   // how they differ, or ""
	smaller() []randomCase              // simpler ones
	describe() (seed uint64, as string) // what is played
}

var (
	randomSeed  = flag.Uint64("random.seed", 0, "replay the random case with this seed")
	randomCases = flag.Int("random.cases", 0, "how many random cases a test plays instead of 1,000, and others in proportion")
)

// playCases plays n cases, fewer where tests are to be quick, more if the flag says so.
// One that fails is cut down to what it needs to fail.
func playCases(t *testing.T, n int, make func(seed uint64) randomCase) {
	t.Helper()
	switch {
	case *randomSeed > 0:
		reportCase(t, make(*randomSeed))
		return
	case *randomCases > 0:
		n = max(n**randomCases/1000, 1)
	case kafkatest.Race || testing.Short():
		n = max(n/50, 1)
	case !kafkatest.Thorough:
		n = max(tier.Size(n/40, n/8), 1)
	}
	var next, failed atomic.Uint64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := next.Add(1); seed <= uint64(n) && failed.Load() == 0; seed = next.Add(1) {
				if make(seed).check(t) != "" {
					failed.CompareAndSwap(0, seed)
				}
			}
		})
	}
	wg.Wait()
	t.Logf("seeds 1 to %d", n)
	if seed := failed.Load(); seed > 0 {
		reportCase(t, make(seed))
	}
}

// reportCase fails the test if the case fails, with the least of it that does.
func reportCase(t *testing.T, c randomCase) {
	t.Helper()
	if c.check(t) == "" {
		return
	}
	seed, _ := c.describe()
	c = streamtest.Shrink(c, randomCase.smaller, func(c randomCase) bool { return c.check(t) != "" })
	_, as := c.describe()
	t.Errorf("engine and model differ; replay with -run %s -random.seed %d\n%s%s", t.Name(), seed, as, c.check(t))
}

// simpler are the cases that lack one of c's events, and those that one of the
// changes makes another.
func simpler[C randomCase, E any](c C, events func(*C) *[]E, changes ...func(*C)) (list []randomCase) {
	for i := len(*events(&c)) - 1; i >= 0; i-- {
		less := c
		left := events(&less)
		*left = slices.Delete(slices.Clone(*left), i, i+1)
		list = append(list, less)
	}
	for _, change := range changes {
		less := c
		if change(&less); fmt.Sprint(less) != fmt.Sprint(c) {
			list = append(list, less)
		}
	}
	return list
}

// A play is how a case is run, which must make no difference.
type play struct {
	commitEvery, workers, closeStep int
	cache                           int64
	again                           int // partitions of repartition topics; 0: as many as what they meet
}

// simplest is a play without anything to confuse.
var simplest = play{commitEvery: 1, workers: 1, cache: -1}

func newPlay(rng *rand.Rand) play {
	one := func(of ...int) int { return of[rng.IntN(len(of))] }
	return play{
		commitEvery: one(1, 1, 2, 3, 1000), workers: one(1, 1, 1, 2, 3), closeStep: one(0, 0, 1, 2),
		cache: int64(one(-1, -1, 0, 500)), again: one(0, 0, 1, 3),
	}
}

func (p play) options(partitions int, seed uint64) []streamtest.Option {
	return []streamtest.Option{
		streamtest.Partitions(partitions), streamtest.CommitEvery(p.commitEvery), streamtest.Workers(p.workers),
		streamtest.Cache(p.cache), streamtest.CloseStep(p.closeStep), streamtest.Seed(seed), streamtest.Asked,
	}
}

// aKey is one of the keys of random records. The first has no bytes, and is a key as others are.
func aKey(n int) string { return string("abcdefgh"[:n]) }

// restart restarts the app in one of several ways.
func restart(d *streamtest.Driver, how int) {
	switch how {
	case crash:
		d.Crash()
	case crashAndWipe:
		d.CrashAndWipe()
	default:
		d.Rescale(how - rescale + 1)
	}
}

// guarded runs a case, whose failure is not the end of the real test.
func guarded(t testing.TB, f func(t testing.TB) string) (diff string) {
	failure := streamtest.Failure(t, func(t testing.TB) { diff = f(t) })
	return cmp.Or(failure, diff)
}

// differences are those between engine and model.
type differences []string

func (d *differences) compare(what string, engine, model []string) {
	if !slices.Equal(engine, model) {
		*d = append(*d, fmt.Sprintf("%s\n  engine %q\n  model  %q", what, engine, model))
	}
}
