package streamtest

import (
	"slices"
	"testing"
)

// Variants runs test as a subtest for each of several ways to run an app that
// must not change its results: with crashes, rare commits, little memory, several
// workers. Hand vary on to New, last, and compare what is Received with one
// and the same list:
//
//	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
//		d := streamtest.New(t, topology(), vary)
//		...
//	})
//
// Some variants evict all rows after each commit, so state passes through its serde.
// Use [Equal] for results that contain NaN, times, big numbers or sketches.
//
// Updates of tables are the exception: there is one for each row and commit. A test
// that sees no result, row or drop has compared nothing, and fails.
func Variants(t *testing.T, test func(t *testing.T, vary Option)) {
	t.Helper()
	for _, v := range append(slices.Clip(variants), mixedCache) {
		t.Run(v.name, func(t *testing.T) {
			var s sight
			t.Cleanup(func() { s.check(t) })
			test(t, all(all(v.opts...), s.of))
		})
	}
}

// A sight is what a test has seen of the apps that it ran.
type sight struct {
	drivers []*Driver
	seen    bool // of rows, drops or errors
}

// of is the option that lets a driver be seen.
func (s *sight) of(o *options) { o.sight = s }

// see notes that there was something to compare.
func (s *sight) see() {
	if s != nil {
		s.seen = true
	}
}

// check fails a test that has compared nothing.
func (s *sight) check(t testing.TB) {
	received := func(d *Driver) bool { return len(d.received) > 0 }
	switch {
	case t.Failed() || t.Skipped() || s.seen || slices.ContainsFunc(s.drivers, received):
	case len(s.drivers) == 0:
		t.Errorf("streamtest: there was nothing to compare: no Driver was made with the option that Variants hands on (vary)")
	default:
		t.Errorf("streamtest: there was nothing to compare: the test has seen no result, row or drop. " +
			"Does event time get to where results are due? Advance moves it")
	}
}

type variant struct {
	name string
	opts []Option
}

// mixedCache updates rows in memory that were read back from disk. It is not in
// variants, whose length determines the case that a seed of Shuffle stands for.
var mixedCache = variant{"evict and commit rarely", []Option{Cache(0), CommitEvery(2)}}

var variants = []variant{
	{"plain", nil},
	{"crash after every step", []Option{CrashEvery(1)}},
	{"crash and lose the disk", []Option{CrashEvery(1), wipe}},
	{"commit rarely", []Option{CommitEvery(1000)}},
	{"commit rarely and crash", []Option{CommitEvery(3), CrashEvery(2), Seed(2)}},
	{"no cache", []Option{Cache(0)}},
	{"no cache and crash", []Option{Cache(0), CrashEvery(3), Seed(3)}},
	{"three workers", []Option{Workers(3), CommitEvery(2)}},
	{"commit within closings and crash", []Option{closeStep(1), CrashEvery(2), Seed(4)}},
}

func wipe(o *options) { o.wipe = true }

// closeStep commits while windows close, after every n results.
func closeStep(n int) Option { return func(o *options) { o.closeStep, o.between = n, true } }

func all(opts ...Option) Option {
	return func(o *options) {
		for _, opt := range opts {
			opt(o)
		}
	}
}
