package streamtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

// The last result has the timestamp of the latest record.
func TestForeverEmitsAtEndOfBoundedRun(t *testing.T) {
	for name, want := range map[string][]string{
		"forever":         {"a=15 @7", "b=1 @3"},
		"forever-records": {"a=7 @7", "a=15 @7", "b=1 @3"},
		"forever-afresh":  {"a=7 @7", "a=8 @6", "b=1 @3"},
		"forever-period":  {"a=3 @7", "a=4 @7", "b=1 @3"},
	} {
		for _, opts := range [][]streamtest.Option{
			nil, {streamtest.CrashEvery(1)}, {streamtest.CrashEvery(1), streamtest.Wipe}, {streamtest.Cache(0), streamtest.CloseStep(1)},
		} {
			d := streamtest.New(t, topologies[name](), opts...)
			d.Send(in, "a", 1, at(2))
			d.Send(in, "b", 1, at(3))
			d.Send(in, "a", 2, at(4))
			d.Send(in, "a", 4, at(7))
			d.Send(in, "a", 8, at(6))
			d.Finish()
			require.Equal(t, want, show(d.Received(out), func(k string) string { return k }), name)
		}
	}
}

// A bounded run closes sliding windows but retains the records that windows of the next run may contain.
func TestSlidingResumesAfterBoundedRun(t *testing.T) {
	d := streamtest.New(t, topologies["sliding-final"]())
	d.Send(in, "a", 1, at(0))
	d.Send(in, "a", 2, at(8))
	d.Finish()
	key := windowText
	require.Equal(t, []string{"a[-10,1)=1 @0", "a[-2,9)=3 @8", "a[1,12)=2 @11"}, show(d.Received(windowed), key))
	d.Crash()
	d.Send(in, "a", 4, at(17))
	d.Send(in, "x", 0, at(100))
	require.Equal(t, []string{"a[7,18)=6 @17", "a[9,20)=4 @19"}, show(d.Received(windowed), key))
}
