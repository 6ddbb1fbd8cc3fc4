package explain_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/watermark"
)

func measured(task, topic string, records int64, keys ...activity.Key) activity.Task {
	return activity.Task{Task: task, State: activity.Running, Seconds: 10, Inputs: []activity.Input{
		{Topic: topic, Records: records, Rate: float64(records) / 10, Keys: keys},
	}}
}

func TestTopSumsInstancesAndNamesHotKey(t *testing.T) {
	w := newWorld(t, hourly(watermark.Bounded(0)))
	w.flow(4*hour, 2*hour)
	w.backlog(byRegion, 1, 70)
	hot := measured("1_1", byRegion, 900, activity.Key{Key: "r1", Records: 800}, activity.Key{Key: "rare", Records: 1})
	hot.Late = []activity.Late{{Offset: 1, DroppedAt: activity.Time(5)}, {Offset: 2, DroppedAt: activity.Time(5)}}
	w.report(measured("0_0", "tx", 500, activity.Key{Null: true, Records: 500}), measured("1_0", byRegion, 100))
	w.Activity.Instances = append(w.Activity.Instances, activity.Instance{Instance: "i3", Error: "it is unreachable"},
		activity.Instance{Instance: "i2", Tasks: []activity.Task{measured("0_1", "tx", 500, activity.Key{Null: true, Records: 500}), hot}})

	s := explain.Top(&w.Snapshot)
	require.InDelta(t, 100, *s.Rate, 1e-9, "only sources count")
	require.EqualValues(t, 70, s.Lag)
	require.Nil(t, s.LateTotal, "a partial sum would look like a drop")
	require.Equal(t, activity.Time(2*hour), s.Watermark)
	require.Equal(t, []explain.KeyShare{
		{Topic: byRegion, Key: "r1", Tasks: []string{"1_1"}, Rate: 80, Share: 0.8, Hot: true},
		{Topic: "tx", Null: true, Tasks: []string{"0_0", "0_1"}, Rate: 100, Share: 1},
	}, s.Keys)
	require.Equal(t, []bool{false, false, false, true}, []bool{s.Tasks[0].Skewed, s.Tasks[1].Skewed, s.Tasks[2].Skewed, s.Tasks[3].Skewed})
	require.Equal(t, "tx", s.Tasks[0].HeldBy)
	require.EqualValues(t, 2, s.Late[0].Offset)
	require.Equal(t, []string{"Rates and keys leave out instance i3: it is unreachable."}, s.Warnings)
}

func TestTopWithoutQueryPortReportsUnknownRates(t *testing.T) {
	w := newWorld(t, hourly(watermark.Bounded(0)))
	w.NoActivity = "no query port"
	s := explain.Top(&w.Snapshot)
	require.Nil(t, s.Rate)
	require.Nil(t, s.LateTotal)
	require.Equal(t, "assigned", s.Tasks[0].State)
	require.Equal(t, []string{"Rates and keys are unknown: no query port."}, s.Warnings)
}

func TestWatermarkDelayIsMeasuredAgainstTheClock(t *testing.T) {
	w := newWorld(t, hourly(watermark.Bounded(0)))
	require.Nil(t, explain.Top(&w.Snapshot).Delay)

	now := w.Now.UnixMilli()
	w.flow(now+minute, now-1500)
	s := explain.Top(&w.Snapshot)
	require.Equal(t, []float64{1.5, -60, 1.5}, []float64{*s.Delay, *s.Tasks[0].Delay, *s.Tasks[1].Delay})
	for _, topic := range s.Topics {
		require.Equal(t, map[string]*float64{"tx": new(1.5), byRegion: new(1.5)}[topic.Topic], topic.Delay, topic.Topic)
	}

	w.flow(eventtime.Infinite, eventtime.Infinite)
	require.Nil(t, explain.Top(&w.Snapshot).Tasks[0].Delay)
}

func TestStateSizeCountsEachTaskOnce(t *testing.T) {
	size := func(n int64) *activity.Size { return &activity.Size{Disk: 10 * n, Cache: n} }
	holding := func(task string, n int64, stores ...string) activity.Task {
		live := activity.Task{Task: task, State: activity.Running}
		for _, name := range stores {
			live.Stores = append(live.Stores, activity.Store{Name: name, Size: *size(n)})
		}
		return live
	}
	w := newWorld(t, hourly(watermark.Bounded(0)))
	moving := holding("1_0", 10, "hourly", "visits", "latest")
	w.report(holding("0_0", 1, "shops"), holding("0_1", 2, "shops"), moving)
	s := explain.Top(&w.Snapshot)
	require.Equal(t, []explain.StoreSummary{{Name: "shops", Size: size(3)}, {Name: "hourly"}, {Name: "visits"}, {Name: "latest"}}, s.Stores)
	require.Equal(t, size(30), s.Tasks[2].StateSize)
	require.Nil(t, s.Tasks[3].StateSize)
	require.Nil(t, s.StateSize)

	w.Activity.Instances = append(w.Activity.Instances,
		activity.Instance{Instance: "i2", Tasks: []activity.Task{moving, holding("1_1", 100, "hourly", "visits", "latest")}})
	s = explain.Top(&w.Snapshot)
	require.Equal(t, size(110), s.Stores[1].Size)
	require.Equal(t, size(333), s.StateSize)
}
