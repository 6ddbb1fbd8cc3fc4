package task

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// An input pauses above the limit and resumes below half of it.
func TestBackpressureHysteresis(t *testing.T) {
	in := &Input{}
	for _, c := range []struct {
		queued  int
		changes bool
		paused  bool
	}{
		{100, false, false}, {101, true, true}, {101, false, true}, {50, false, true}, {49, true, false}, {100, false, false}, {0, false, false},
	} {
		in.queue = make([]*kgo.Record, c.queued)
		require.Equal(t, c.changes, in.UpdateBackpressure(100), "%d queued", c.queued)
		require.Equal(t, c.paused, in.Paused, "%d queued", c.queued)
	}
}

// A queue that never drains must not grow without bound.
func TestQueueReclaimsSpace(t *testing.T) {
	in := &Input{}
	for offset := range int64(10_000) {
		in.add([]*kgo.Record{{Offset: 2 * offset}, {Offset: 2*offset + 1}}, 0)
		for in.Queued() > 3 {
			in.pop()
		}
	}
	require.Equal(t, int64(19_997), in.next)
	require.Less(t, cap(in.queue), 100)
}

func TestCopyQueuedSharesNoMemoryWithTheResponse(t *testing.T) {
	response := []byte("key-value-header")
	fetched := func(offset int64) *kgo.Record {
		return &kgo.Record{
			Offset: offset, LeaderEpoch: 7, Key: response[:3], Value: response[4:9], Context: context.Background(),
			Headers: []kgo.RecordHeader{{Key: "h", Value: response[10:]}, {Key: "null"}},
		}
	}
	in := &Input{}
	set := &inputSet{inputs: []*Input{in}}
	in.add([]*kgo.Record{fetched(0), fetched(1), {Offset: 2, Key: []byte{}}}, 0)
	in.pop()
	set.CopyQueued()
	first := in.peek()
	in.add([]*kgo.Record{fetched(3)}, 0)
	set.CopyQueued()
	require.Same(t, first, in.peek(), "a record is copied only once")

	clear(response)
	want := &kgo.Record{
		Offset: 1, LeaderEpoch: 7, Key: []byte("key"), Value: []byte("value"),
		Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("header")}, {Key: "null"}},
	}
	require.Equal(t, want, in.pop())
	require.Equal(t, &kgo.Record{Offset: 2, Key: []byte{}}, in.pop(), "a tombstone with an empty key")
	want.Offset = 3
	require.Equal(t, want, in.pop())
}

func TestRecordsAreStaleAtTheSecondCheck(t *testing.T) {
	in := &Input{}
	set := &inputSet{inputs: []*Input{{}, in}}
	in.add([]*kgo.Record{{Offset: 0}, {Offset: 1}}, 0)
	require.False(t, set.HasStaleRecords())
	in.pop()
	require.True(t, set.HasStaleRecords())
	in.pop()
	in.add([]*kgo.Record{{Offset: 2}}, 0)
	require.False(t, set.HasStaleRecords())
}

// A peekingSource remembers the record that it was last asked about, as a source that decodes it does.
type peekingSource struct {
	flow.Source
	peeked *kgo.Record
}

func (s *peekingSource) TimeOf(r *kgo.Record) int64 {
	s.peeked = r
	return 0
}

func TestCopiedRecordIsTimedAgain(t *testing.T) {
	source := &peekingSource{}
	in := &Input{source: source}
	in.add([]*kgo.Record{{}}, 0)
	in.time()
	(&inputSet{inputs: []*Input{in}}).CopyQueued()
	in.time()
	require.Same(t, in.peek(), source.peeked)
}
