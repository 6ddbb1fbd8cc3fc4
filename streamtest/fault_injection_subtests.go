package streamtest

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/runtime/hooks"
)

// Variants runs test as a subtest under several configurations that must not change the results: crashes, infrequent
// commits, no cache, multiple workers, [TransactionalInput], and partitions that go idle in another order.
// Pass vary to New as the last option, and expect the same output in every
// subtest:
//
//	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
//		d := streamtest.New(t, topology(), vary)
//		...
//	})
//
// Some variants evict all rows after each commit, so state passes through its serde. Use [Equal] for results that
// contain NaN, times, big numbers or sketches.
//
// Table updates do vary, because one is emitted per changed row and commit. A subtest fails if it reads no output
// record, store row or drop count.
func Variants(t *testing.T, test func(t *testing.T, vary Option)) {
	t.Helper()
	for _, v := range slices.Concat(variants, unshuffled) {
		t.Run(v.name, func(t *testing.T) {
			var s observer
			t.Cleanup(func() { s.check(t) })
			test(t, all(all(v.opts...), s.attach))
		})
	}
}

// An observer tracks whether a test has read any result from its drivers.
type observer struct {
	drivers []*Driver
	seen    bool // the test read a row, a drop count or an error
}

// attach is the Option that connects a driver to the observer.
func (s *observer) attach(o *options) { o.observer = s }

// markSeen records that the test read a result.
func (s *observer) markSeen() {
	if s != nil {
		s.seen = true
	}
}

// check fails a test that has read no result.
func (s *observer) check(t testing.TB) {
	received := func(d *Driver) bool { return len(d.received) > 0 }
	switch {
	case t.Failed() || t.Skipped() || s.seen || slices.ContainsFunc(s.drivers, received):
	case len(s.drivers) == 0:
		t.Errorf("streamtest: there was nothing to compare: the test function given to Variants must pass its Option argument " +
			"to streamtest.New")
	default:
		t.Errorf("streamtest: there was nothing to compare: the test read no output record, store row or drop count. Read a result, " +
			"for example with Driver.Values. If results depend on event time, call Advance first")
	}
}

type variant struct {
	name string
	opts []Option
}

// unshuffled are the variants that Shuffle does not use. The length of variants determines the case that a seed of Shuffle
// stands for, so it must not change.
var unshuffled = []variant{
	{"evict and commit rarely", []Option{Cache(0), CommitEvery(2)}}, // updates rows in memory that were read back from disk
	{"transactional input", []Option{TransactionalInput()}},
	// The uncommitted input is a backlog after each crash, in which the markers lie between the records.
	{"transactional input and crash", []Option{TransactionalInput(), CommitEvery(1000), CrashEvery(1)}},
	{"go idle in reverse order", []Option{reverseIdle}},
}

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

func reverseIdle(o *options) { o.reverseIdle = true }

func wipe(o *options) { o.wipe = true }

// closeStep commits while windows close, after every n results.
func closeStep(n int) Option { return func(o *options) { o.closeStep, o.commitWhileFiring = n, true } }

func init() { hooks.CommitWithinSteps = closeStep(1) }

func all(opts ...Option) Option {
	return func(o *options) {
		for _, opt := range opts {
			opt(o)
		}
	}
}
