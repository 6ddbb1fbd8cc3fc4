package streamtest

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/stream"
)

// seedVariable is the environment variable that lets Shuffle play one seed only.
const seedVariable = "STREAMTEST_SEED"

// Shuffle finds out whether results depend on what they must not depend on. It
// sends the records of input to a topology in every order that Kafka allows, which
// keeps the order within partitions only; or in some of them, if there are more than
// [Cases]. Meanwhile the app crashes after every step or after some, commits rarely
// or within closings, has little memory, and moves to more workers or fewer.
// With [Duplicates], producers also repeat themselves.
//
// Whatever happens, results must return the same as for the records in the order
// in which input sends them, undisturbed:
//
//	streamtest.Shuffle(t, topology, func(in *streamtest.Input) {
//		in.Send(orders, "1", Order{Cents: 500}, noon)
//		in.Send(payments, "1", Payment{Method: "card"}, noon.Add(time.Minute))
//		in.Advance(noon.Add(time.Hour))
//	}, func(d *streamtest.Driver) any { return d.Values(paid) })
//
// Input that leads to no results fails: there is nothing to compare.
//
// Results are compared with [Equal].
// Lists are compared without their order, which partitions do not share; records
// without their Origin; and []any stands for several results. Of a
// table whose updates are written, compare what is left in the end, with
// [Driver.Latest]: how many updates there are depends on when commits are. What is
// compared must not depend on arrival for a reason either: a stream that looks
// things up in a table finds what has come by then, unless [Input.Then] parts the two.
//
// The first case that fails is cut down to the fewest steps that fail. With them
// comes its seed: with STREAMTEST_SEED=17 in the environment, only the case of
// that seed is played. The same seed is the same case as long as the input and opts
// are the same.
func Shuffle(t testing.TB, top func() *stream.Topology, input func(in *Input), results func(d *Driver) any, opts ...Option) {
	t.Helper()
	o := defaults()
	all(opts...)(&o)
	s := &shuffle{t: t, top: top, in: &Input{t: t, opts: &o}, results: results, opts: opts, known: map[string]outcome{}}
	input(s.in)
	if got := s.plain(inOrder(s.in.all())); got.failure != "" {
		t.Fatalf("streamtest: the input fails in its own order already: %s", got.failure)
	} else if got.empty() {
		t.Fatalf("streamtest: there is nothing to compare: the input leads to no results in its own order. " +
			"Does event time get to where results are due? Advance moves it")
	}
	first, last := uint64(1), uint64(o.cases)
	if text := os.Getenv(seedVariable); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil || seed == 0 {
			t.Fatalf("streamtest: %s is %q: it must be a number from 1", seedVariable, text)
		}
		first, last = seed, seed
	}
	for seed := first; seed <= last; seed++ {
		if c := s.in.course(seed); s.fails(c) {
			t.Fatalf("%s", s.report(shrink(c, course.smaller, s.fails)))
			return
		}
	}
}

// Cases sets how many cases [Shuffle] plays. It is 100 unless said.
func Cases(n int) Option { return func(o *options) { o.cases = n } }

// Duplicates lets the producers of [Shuffle] repeat themselves: now and then, the
// last records of a partition come again, in their order, as from a producer that
// has not heard that they arrived.
func Duplicates() Option { return func(o *options) { o.duplicates = true } }

// A shuffle is one call of Shuffle.
type shuffle struct {
	t       testing.TB
	top     func() *stream.Topology
	in      *Input
	results func(d *Driver) any
	opts    []Option
	known   map[string]outcome // of steps in their own order, undisturbed
}

// run plays a case.
func (s *shuffle) run(c course) (got outcome) {
	failure := try(s.t, func(t testing.TB) {
		d := New(t, s.top(), all(s.opts...), all(variants[c.variant].opts...), undisturbed, Seed(c.seed))
		for _, step := range s.in.steps { // which topics match depends on no order
			d.match(step.at.topic)
		}
		for _, m := range c.moves {
			s.in.play(d, m)
		}
		got = outcomeOf(s.results(d))
	})
	if failure != "" {
		return outcome{failure: failure}
	}
	return got
}

// undisturbed leaves restarts to the moves of a case.
func undisturbed(o *options) { o.crashEvery, o.wipe = 0, false }

// plain is what comes of the steps of a case in their own order, undisturbed.
func (s *shuffle) plain(c course) outcome {
	steps := c.steps()
	key := fmt.Sprint(steps)
	got, ok := s.known[key]
	if !ok {
		got = s.run(inOrder(steps))
		s.known[key] = got
	}
	return got
}

// fails reports whether something makes a difference that should make none.
func (s *shuffle) fails(c course) bool {
	want := s.plain(c)
	return want.failure == "" && !want.equal(s.run(c))
}

// report says what fails, and how to see it again.
func (s *shuffle) report(c course) string {
	var b strings.Builder
	fmt.Fprintf(&b, "streamtest: the results depend on %s; replay with %s=%d go test -run '^%s$'\n",
		c.causes(), seedVariable, c.seed, s.t.Name())
	number := map[int]int{}
	for i, n := range c.steps() {
		number[n] = i + 1
		fmt.Fprintf(&b, "  %d. %s\n", i+1, s.in.steps[n].text)
	}
	fmt.Fprintf(&b, "in this order, the results are\n%v", s.plain(c))
	var moves []string
	for _, m := range c.moves {
		moves = append(moves, m.text(number))
	}
	if c.variant > 0 {
		moves = append(moves, "all with: "+variants[c.variant].name)
	}
	fmt.Fprintf(&b, "and for %s\n%v", strings.Join(moves, ", "), s.run(c))
	return b.String()
}
