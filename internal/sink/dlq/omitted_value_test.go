package dlq

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// failWithoutValue writes a dead letter of r that omits a value.
func (s *source) failWithoutValue(r *kgo.Record, value string) {
	f := flow.Failure{FailureSite: flow.FailureSite{App: "app"}, Delivery: flow.Delivery{Partitions: 2}}
	l := Letter{
		App: "app", Route: f.Encode(), Origin: &Origin{r.Topic, r.Partition, r.Offset, r.Timestamp}, Key: r.Key,
		Omitted: &flow.Omission{Format: flow.OmissionFormat, Topic: r.Topic, Bytes: len(value), Digest: flow.Digest(value)},
	}
	require.NoError(s, s.client.ProduceSync(s.Context(), l.asNewLetter("dead", time.Now())).FirstErr())
}

func TestRedriveReadsAnOmittedValueOnlyIfItsTopicStillHasIt(t *testing.T) {
	s := newSource(t, "delete", "")
	s.failWithoutValue(s.send(0, "expired=1"), "1")
	s.failWithoutValue(s.send(0, "kept=2"), "2")
	s.failWithoutValue(s.send(0, "recreated=3"), "another")
	s.failWithoutValue(&kgo.Record{Topic: "in", Partition: 1, Offset: 7, Key: []byte("truncated")}, "4")
	var before kadm.Offsets
	before.AddOffset("in", 0, 1, -1)
	_, err := kadm.NewClient(s.client).DeleteRecords(t.Context(), before)
	require.NoError(t, err)

	messages := s.redrive()
	for _, position := range []string{"0:0", "0:2", "1:7"} {
		require.Contains(t, messages, "the record in "+position+" has been deleted; supply the value with streamrun dlq edit")
	}
	require.Len(t, s.copies(), 1)
	require.Contains(t, s.copies()[0], "kept=2")
}

func TestOmissionFormat(t *testing.T) {
	letter := func(omission string) *Letter {
		return Parse(&kgo.Record{Headers: []kgo.RecordHeader{
			{Key: "weir.dlq.omitted", Value: []byte(omission)}, {Key: "weir.dlq.offset", Value: []byte("9")},
		}})
	}
	require.Empty(t, letter(`{"format":2,"topic":"in"}`).Destination(), "it must not be redriven as a tombstone")

	l := letter(`{"format":1,"topic":"in","bytes":5,"digest":7}`)
	require.Equal(t, "in 0:9", l.Origin.String())
	_, err := new(Topic).Redrive(l)
	require.ErrorContains(t, err, "had no room for its value of 5 bytes")

	l.Set(Key, Encoded{Bytes: []byte("k")})
	require.Equal(t, l.Omitted, Parse(l.Edit("dead", l.Key, l.Value, time.Now())).Omitted)
	l.Set(Value, Encoded{Bytes: []byte("v")})
	edited := Parse(l.Edit("dead", l.Key, l.Value, time.Now()))
	require.Nil(t, edited.Omitted)
	require.Equal(t, "in 0:9", edited.Origin.String())
}
