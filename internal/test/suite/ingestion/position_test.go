package ingestion

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

type batch struct {
	records  []*kgo.Record
	position string
}

// script returns fixed batches, and then calls done.
type script struct {
	batches []batch
	done    func()
	opened  []byte
	acks    int
}

func (s *script) Open(_ context.Context, position []byte) error { s.opened = position; return nil }
func (s *script) Ack(context.Context) error                     { s.acks++; return nil }
func (s *script) Close() error                                  { return nil }

func (s *script) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	if s.acks == len(s.batches) {
		s.done()
		<-ctx.Done() // a context ends after its parent
		return nil, nil, ctx.Err()
	}
	return s.batches[s.acks].records, []byte(s.batches[s.acks].position), nil
}

func play(t testing.TB, cfg stream.Config, batches ...batch) (*script, error) {
	ctx, stop := context.WithTimeout(t.Context(), deadline)
	defer stop()
	s := &script{batches: batches, done: stop}
	return s, stream.Ingest(ctx, cfg, s)
}

func values(records []*kgo.Record) (values []string) {
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	return values
}

func TestEmptyBatchesAndPositions(t *testing.T) {
	t.Parallel()
	cfg, one := fake(t), new(server).add(1).messages
	kafkatest.CreateTopic(t, cfg.Brokers, name, 7, nil) // positions must stay in partition 0
	s, err := play(t, cfg, batch{}, batch{nil, "a"}, batch{nil, "a"}, batch{}, batch{one, ""}, batch{one, "a"}, batch{nil, "b"})
	require.NoError(t, err)
	require.Nil(t, s.opened)
	require.Equal(t, 7, s.acks)
	require.Equal(t, []string{"", "a", "a", "a", "b"}, values(committed(t, cfg, name)), "the start record, and one per transaction")
	require.Len(t, committed(t, cfg, out), 2)
	require.Equal(t, new(server).add(1).messages, one, "the source's record was modified")

	s, err = play(t, cfg)
	require.NoError(t, err)
	require.Equal(t, "b", string(s.opened))
}

// numbers returns n bytes in which no piece of a position equals another.
func numbers(n int) string { return strings.Join(indexes(n/4), " ")[:n] }

func TestLargePositionIsWrittenInPiecesThatHaveChanged(t *testing.T) {
	t.Parallel()
	cfg, end := fake(t), numbers(1200<<10) // more than a record can hold
	size := func() int { return len(strings.Join(values(committed(t, cfg, name)), "")) }
	resume := func(from string, next ...batch) {
		t.Helper()
		s, err := play(t, cfg, next...)
		require.NoError(t, err)
		require.True(t, from == string(s.opened), "opened at %.20q, with %d bytes", s.opened, len(s.opened))
	}
	resume("", batch{nil, "9" + end}, batch{nil, "10" + end})
	resume("10"+end, batch{nil, "11" + end})
	require.Less(t, size(), len(end)+100)

	// Pieces of earlier positions stay in the topic.
	changed, short := "12"+end[:len(end)-1]+"x", end[:64<<10+1]
	resume("11"+end, batch{nil, changed})
	resume(changed, batch{nil, short})
	resume(short, batch{nil, "small"})
	resume("small", batch{nil, changed})
	resume(changed)
}

func TestLostPieceOfAPositionStopsIngestUntilOneIsWritten(t *testing.T) {
	t.Parallel()
	cfg := fake(t)
	_, err := play(t, cfg, batch{nil, numbers(100 << 10)})
	require.NoError(t, err)
	kafkatest.Produce(t, cfg.Brokers, &kgo.Record{Topic: name, Key: []byte("position"), Value: []byte("1"),
		Headers: []kgo.RecordHeader{{Key: "weir.pieces", Value: []byte("7")}}})
	_, err = play(t, cfg)
	require.ErrorContains(t, err, `has lost the record with the key "position/6"`)
	kafkatest.Produce(t, cfg.Brokers, &kgo.Record{Topic: name, Key: []byte("position"), Value: []byte{}})
	s, err := play(t, cfg)
	require.NoError(t, err)
	require.Nil(t, s.opened)
}

func TestInvalidBatchStopsIngest(t *testing.T) {
	t.Parallel()
	cfg := fake(t)
	_, err := play(t, cfg, batch{nil, strings.Repeat("x", 16<<20+1)})
	require.ErrorContains(t, err, "a position of 16777217 bytes")
	_, err = play(t, cfg, batch{[]*kgo.Record{nil}, "a"})
	require.ErrorContains(t, err, "record 0 is nil")
}

func TestLostPositionStopsIngestUntilOneIsWritten(t *testing.T) {
	t.Parallel()
	remove := func(t *testing.T, admin *kadm.Client) {
		_, err := admin.DeleteTopic(t.Context(), name)
		require.NoError(t, err)
	}
	for how, lose := range map[string]func(*testing.T, *kadm.Client){
		"deleted": remove,
		"recreated": func(t *testing.T, admin *kadm.Client) {
			remove(t, admin)
			_, err := admin.CreateTopic(t.Context(), 1, 1, nil, name)
			require.NoError(t, err)
		},
		"emptied": func(t *testing.T, admin *kadm.Client) {
			ends, err := admin.ListEndOffsets(t.Context(), name)
			require.NoError(t, err)
			deleted, err := admin.DeleteRecords(t.Context(), ends.Offsets())
			require.NoError(t, err)
			require.NoError(t, deleted.Error())
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			cfg, s := fake(t), (&server{size: 2}).add(4)
			kafkatest.CreateTopic(t, cfg.Brokers, name, 1, nil)
			drain(t, cfg, s)
			lose(t, kadm.NewClient(kafkatest.NewClient(t, cfg.Brokers)))
			for range 2 { // a restart must not hide the loss
				from := &source{t: t, server: s}
				require.ErrorContains(t, start(t, cfg, from).run.Wait(), "has no position although this ID has run before")
				require.Zero(t, from.opens.Load())
			}
			kafkatest.Produce(t, cfg.Brokers, &kgo.Record{Topic: name, Key: []byte("position"), Value: []byte("4")})
			drain(t, cfg, s.add(2))
			require.Equal(t, indexes(6), keys(committed(t, cfg, out)))
		})
	}
}

func TestPositionTopicDeletedWhileRunning(t *testing.T) {
	t.Parallel()
	cfg, s := fake(t), (&server{size: 2}).add(4)
	in := start(t, cfg, &source{t: t, server: s})
	s.awaitAcked(t)
	_, err := kadm.NewClient(kafkatest.NewClient(t, cfg.Brokers)).DeleteTopic(t.Context(), name)
	require.NoError(t, err)
	s.add(2)
	require.ErrorContains(t, in.run.Wait(), "has no position although this ID has run before")
	require.Equal(t, indexes(4), keys(committed(t, cfg, out)))
}

func TestPositionMayHave16MiB(t *testing.T) {
	t.Parallel()
	cfg, largest := fake(t), strings.Repeat("p", 16<<20)
	_, err := play(t, cfg, batch{nil, largest})
	require.NoError(t, err)
	s, err := play(t, cfg, batch{nil, largest + "p"})
	require.ErrorContains(t, err, "return a shorter position")
	require.True(t, largest == string(s.opened), "opened with %d bytes", len(s.opened))
}
