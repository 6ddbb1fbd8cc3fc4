package dataflow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func TestOutputOfARepairIsOrdinaryInputOfTheNextApplication(t *testing.T) {
	var s service
	first := streamtest.New(t, paymentJob(&s), streamtest.Partitions(1))
	first.Send(left, "k", "a!", at(1))
	s.fixed = true
	redriveOne(t, first)

	top := stream.New("next")
	in := top.Stream(out, stream.OnError(stream.DeadLetter(dead.Name))).Repartition("by")
	in.ToTable("rows").Updates().To(third)
	in.OnError(stream.Skip()).TryMap(new(service).call).To(audit)
	next := streamtest.New(t, top, streamtest.Partitions(1))
	next.Send(out, "k", "b", at(2))
	next.SendRecord(out, first.Received(out)[0])
	require.Equal(t, "a!", next.Latest(third)["k"])
	require.Empty(t, openLetters(next))
}

func TestRedrivenEventDoesNotReplaceARowOfAGlobalTable(t *testing.T) {
	mailer := streamtest.New(t, paymentJob(&service{}), streamtest.Partitions(1))
	mailer.Send(left, "ann", "10!", at(1))

	top := stream.New("ledger")
	top.Stream(right).JoinGlobal(top.GlobalTable(left), same, inner).To(out)
	ledger := streamtest.New(t, top, streamtest.Partitions(1))
	ledger.Send(left, "ann", "10!", at(1))
	ledger.Send(left, "ann", "20", at(2))
	letters := openLetters(mailer)
	withRow(flow.UncheckedRow)(letters[0])
	sendLetters(ledger, letters)
	ledger.Send(right, "k", "ann", at(3))
	require.Equal(t, []string{"ann+20"}, ledger.Values(out))
}

func TestCarrierOfAResultIsDroppedInACopyOfItsTopic(t *testing.T) {
	top, in := withDeadLetters()
	delayed(in).TryMap(new(service).call).To(out)
	d := streamtest.New(t, top, streamtest.Partitions(1))
	d.Send(left, "k!", "a", at(1))
	d.Finish()

	top, mirrored := stream.New("remote"), newTopic("mirrored")
	mirrored.Key = nullable{mirrored.Key}
	top.Stream(mirrored).To(out)
	remote := streamtest.New(t, top, streamtest.Partitions(1))
	remote.SendRecord(mirrored, record{Deleted: true, Time: at(1), Headers: openLetters(d)[0].Record(dead.Name).Headers})
	require.Empty(t, remote.ReceivedBytes(out.Name))
}

func TestRedrivenResultFollowsItsKeyToAnotherPartition(t *testing.T) {
	for name, compute := range map[string]func(records) records{
		"Final":       func(in records) records { return totalsOf(in, window.Tumbling(time.Second)) },
		"repartition": func(in records) records { return totalsOf(in.Repartition("by"), window.Tumbling(time.Second)) },
		"timer":       delayed,
		"SortByTime": func(in records) records {
			sorted, _ := in.SortByTime("sorted", time.Second)
			return sorted
		},
	} {
		t.Run(name, func(t *testing.T) {
			var s service
			job := func() *stream.Topology {
				top, in := withDeadLetters()
				compute(in).TryMap(s.call).GroupByKey().Reduce("all", inner).Updates().To(out)
				return top
			}
			d, want := streamtest.New(t, job(), streamtest.Partitions(2)), map[string]string{}
			for _, ms := range []int64{1, threeDays} {
				for partition := range 2 {
					d.SendBytes(left.Name, partition, nil, []byte("clock"), at(ms))
				}
				for key := range words("a! b! c! d! e! f! g! h!") {
					d.Send(left, key, key, at(ms))
					want[key] = key + "+" + key
				}
			}
			letters := openLetters(d)
			require.Len(t, letters, len(want))
			s.fixed = true
			d.Restore(job(), streamtest.Partitions(4))
			sendLetters(d, letters)
			sendLetters(d, openLetters(d))
			d.Finish()
			require.Equal(t, want, d.Latest(out))
		})
	}
}

func TestEventIsNotTakenForARow(t *testing.T) {
	for name, build := range map[string]func(records) records{
		"lookup in its own topic": func(in records) records { return in.JoinTable(in.ToTable("last"), inner) },
		"Deduplicate":             dedup,
	} {
		top, in := withDeadLetters()
		build(in).TryMap(new(service).call).To(out)
		d := streamtest.New(t, top, streamtest.Partitions(1))
		d.Send(left, "k", "a", at(1))
		d.Send(left, "k", "b!", at(2))
		redriveOne(t, d, func(l *dlq.Letter) { require.NotEqual(t, flow.OnlyTables, l.Failure().Tables, name) })
	}
}
