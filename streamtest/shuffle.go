package streamtest

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/stream"
)

// seedVariable names the environment variable that restricts Shuffle to one seed.
const seedVariable = "STREAMTEST_SEED"

// Shuffle checks that a topology's results do not depend on arrival order or failures. It sends the input in every
// order that preserves per-partition order, or in a random sample if there are more orders than [Cases]. It also
// injects crashes, infrequent commits, commits while windows close, cache evictions and rescaling. With [Duplicates],
// it resends records too.
//
// In every case, results must return the same value as for the original order without faults:
//
//	streamtest.Shuffle(t, topology, func(in *streamtest.Input) {
//		in.Send(orders, "1", Order{Cents: 500}, noon)
//		in.Send(payments, "1", Payment{Method: "card"}, noon.Add(time.Minute))
//		in.Advance(noon.Add(time.Hour))
//	}, func(d *streamtest.Driver) any { return d.Values(paid) })
//
// The test fails if the input produces no results.
//
// Results are compared with [Equal], ignoring slice order and each record's Origin. Return a []any to compare several
// results. For table updates, compare the final contents with [Driver.Latest], because the number of updates depends on
// commit timing. A stream-table join depends on arrival order by design; separate its inputs with [Input.Then].
//
// The first failing case is minimized and reported with its seed. Set STREAMTEST_SEED=17, for example, to run only that
// case. A seed identifies the same case as long as the input and opts are unchanged.
func Shuffle(t testing.TB, top func() *stream.Topology, input func(in *Input), results func(d *Driver) any, opts ...Option) {
	t.Helper()
	o := defaults()
	all(opts...)(&o)
	s := &shuffle{t: t, top: top, in: &Input{t: t, opts: &o}, results: results, opts: opts, baselines: map[string]outcome{}}
	input(s.in)
	if got := s.baseline(inOrder(s.in.all())); got.failure != "" {
		t.Fatalf("streamtest: the input fails even in its original order: %s", got.failure)
	} else if got.empty() {
		t.Fatalf("streamtest: there is nothing to compare: the input produces no results in its original order. If results " +
			"depend on event time, call Advance")
	}
	first, last := uint64(1), uint64(o.cases)
	if text := os.Getenv(seedVariable); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil || seed == 0 {
			t.Fatalf("streamtest: %s is %q: it must be a positive integer", seedVariable, text)
		}
		first, last = seed, seed
	}
	for seed := first; seed <= last; seed++ {
		if c := s.in.schedule(seed); s.fails(c) {
			t.Fatalf("%s", s.report(shrink(c, schedule.smaller, s.fails)))
			return
		}
	}
}

// Cases sets the number of test cases that [Shuffle] runs. The default is 100.
func Cases(n int) Option { return func(o *options) { o.cases = n } }

// Duplicates makes [Shuffle] occasionally resend the last records of a partition, in order, like a producer that
// retries after a lost acknowledgment.
func Duplicates() Option { return func(o *options) { o.duplicates = true } }

// A shuffle holds the state of one Shuffle call.
type shuffle struct {
	t         testing.TB
	top       func() *stream.Topology
	in        *Input
	results   func(d *Driver) any
	opts      []Option
	baselines map[string]outcome // cache for baseline
}

// run executes a schedule on a new driver.
func (s *shuffle) run(c schedule) (got outcome) {
	failure := try(s.t, func(t testing.TB) {
		d := New(t, s.top(), all(s.opts...), all(variants[c.variant].opts...), withoutAutoCrash, Seed(c.seed))
		for _, step := range s.in.steps { // subscribe up front, independently of the order
			d.subscribeIfMatched(step.at.topic)
		}
		for _, m := range c.actions {
			s.in.apply(d, m)
		}
		got = outcomeOf(s.results(d))
	})
	if failure != "" {
		return outcome{failure: failure}
	}
	return got
}

// withoutAutoCrash disables CrashEvery, since a schedule lists its crashes explicitly.
func withoutAutoCrash(o *options) { o.crashEvery, o.wipe = 0, false }

// baseline returns the outcome of a schedule's steps in their original order, without faults.
func (s *shuffle) baseline(c schedule) outcome {
	steps := c.steps()
	key := fmt.Sprint(steps)
	got, ok := s.baselines[key]
	if !ok {
		got = s.run(inOrder(steps))
		s.baselines[key] = got
	}
	return got
}

// fails reports whether a schedule's outcome differs from a successful baseline.
func (s *shuffle) fails(c schedule) bool {
	want := s.baseline(c)
	return want.failure == "" && !want.equal(s.run(c))
}

// report describes a failing schedule and how to reproduce it.
func (s *shuffle) report(c schedule) string {
	var b strings.Builder
	fmt.Fprintf(&b, "streamtest: the results depend on %s; replay with %s=%d go test -run '^%s$'\n",
		c.causes(), seedVariable, c.seed, s.t.Name())
	number := map[int]int{}
	for i, n := range c.steps() {
		number[n] = i + 1
		fmt.Fprintf(&b, "  %d. %s\n", i+1, s.in.steps[n].text)
	}
	fmt.Fprintf(&b, "in this order, the results are\n%v", s.baseline(c))
	var actions []string
	for _, m := range c.actions {
		actions = append(actions, m.text(number))
	}
	if c.variant > 0 {
		actions = append(actions, "variant: "+variants[c.variant].name)
	}
	fmt.Fprintf(&b, "but with the schedule %s, they are\n%v", strings.Join(actions, ", "), s.run(c))
	return b.String()
}
