package steadyrate

import (
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/stream"
)

// requireCheckpointWithin checks that a crash after the given time would replay nothing of what the job's only changelog holds now.
func (w *world) requireCheckpointWithin(age time.Duration, changelog string) {
	ends, err := kadm.NewClient(w.client()).ListCommittedOffsets(w.t.Context(), changelog)
	require.NoError(w.t, err)
	end := ends[changelog][0].Offset - 1 // the last offset is a transaction marker
	require.Positive(w.t, end)
	w.sleep(age)
	db, err := store.Open(store.Options{Dir: "state", FS: disk.Crashed(w.disk, 100, 0), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(w.t, err)
	defer db.Close()
	ranges, err := db.Ranges()
	require.NoError(w.t, err)
	require.Len(w.t, ranges, 1)
	require.GreaterOrEqual(w.t, ranges[0].Position.Offset, end)
}

func TestCheckpointAgeHoldsAfterTheInputEnds(t *testing.T) {
	for _, g := range []stream.Guarantee{stream.ExactlyOnce, stream.AtLeastOnce} {
		simulate(t, layout{}, func(w *world) {
			top := stream.New("idle")
			top.Stream(orders).GroupByKey().Count("orders").Queried()
			w.start(top, g, &requests{})
			for _, rows := range []int{2, 10_000, 2, 10_000} { // at different distances from the next memtable flush
				cl := w.client()
				for i := range rows {
					cl.Produce(w.t.Context(), &kgo.Record{Topic: "orders", Key: []byte(strconv.Itoa(i)), Value: []byte("v")}, nil)
				}
				require.NoError(w.t, cl.Flush(w.t.Context()))
				w.sleep(2 * commitInterval)
				w.requireCheckpointWithin(10*time.Second, "idle-orders-changelog")
				w.sleep(1200 * ms)
			}
		})
	}
}

func TestCheckpointAgeHoldsOnADistantBacklog(t *testing.T) {
	const age = time.Second
	simulate(t, layout{commit: 90 * ms}, func(w *world) {
		w.config = func(cfg *stream.Config) { cfg.CheckpointAge = age }
		b := w.startBacklog(20_000, 0)
		for range 6 {
			b.awaitCommit()
			w.requireCheckpointWithin(age+age/4, "backlog-orders-changelog") // a pass may wait for the end of an interval
		}
	})
}
