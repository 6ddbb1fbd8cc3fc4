package dataflow

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var changeSerde = serde.JSON[stream.Change[string]]()

func changesOf(t table) records {
	return stream.Changes(t).Map(func(c stream.Change[string]) string { return fullOuter(c.Old, c.New) })
}

// The changes of a row may depend on timing, but each starts from the previous one, and the last gives the row.
func TestChangesFormAChain(t *testing.T) {
	for name, derive := range map[string]func(table) table{
		"stored":   func(t table) table { return t },
		"filtered": func(t table) table { return t.Filter(func(v string) bool { return scoreOf(v) != "0" }).Map(groupOf) },
		"join":     func(t table) table { return t.Map(groupOf).LeftJoin(t.Updates().ToTable("copy"), leftOuter) },
		"ranking":  func(t table) table { return stream.Top(t.GroupBy("by", groupOf), "best", 2, scoreOf, same).Map(joined) },
		"foreignkey": func(t table) table {
			return t.LeftJoinForeign("fk", t.Updates().Repartition("r").ToTable("copy"), scoreOf, leftOuter)
		},
	} {
		t.Run(name, func(t *testing.T) {
			trail := stream.NewTopic("trail", left.Key, changeSerde)
			top := stream.New("app")
			rows := derive(top.Table(left))
			rows.Updates().To(out)
			stream.Changes(rows).To(trail)
			d := streamtest.New(t, top, streamtest.Partitions(3), streamtest.CommitEvery(5), streamtest.CrashEvery(17))
			changeRows(d, rand.New(rand.NewPCG(2, 0)), map[string]string{}, 150)
			current := map[string]*string{}
			for _, r := range d.Received(trail) {
				require.Equal(t, current[r.Key], r.Value.Old)
				require.NotEqual(t, r.Value.Old, r.Value.New)
				current[r.Key] = r.Value.New
			}
			maps.DeleteFunc(current, func(_ string, v *string) bool { return v == nil })
			want := d.Latest(out)
			require.NotEmpty(t, want)
			require.Len(t, current, len(want))
			for key, v := range want {
				require.Equal(t, &v, current[key])
			}
		})
	}
}

func TestChangesDoNotDependOnCommits(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		top := stream.New("app")
		changesOf(top.Stream(left).ToTable("rows", state.TTL(time.Second))).To(out)
		d := streamtest.New(t, top, vary)
		for i, v := range []string{"a", "a", "b", "", "", "c"} {
			d.SendRecord(left, record{Key: "k", Value: v, Deleted: v == "", Time: at(int64(i))})
		}
		d.Advance(at(5000))
		require.Equal(t, []string{"nil+a@0", "a+b@2", "b+nil@3", "nil+c@5", "c+nil@1005"}, received(d, out))
	})
}

// The table no longer has the old value, so a redrive of its input could only emit a wrong change.
func TestFailedChangeIsAComputedResult(t *testing.T) {
	top, in := withDeadLetters()
	changesOf(in.ToTable("rows")).TryMap(new(service).call).To(out)
	d := streamtest.New(t, top)
	d.Send(left, "k", "a!", at(1))
	letters := d.Received(dead)
	require.Len(t, letters, 1)
	require.Equal(t, "k", letters[0].Key)
	require.Nil(t, letters[0].Headers.Get("weir.dlq.topic"))
}

func TestRedriveOfFailedRowIsOneChange(t *testing.T) {
	for script, want := range map[string]string{"k=a k=X fix redrive": "nil+a a+nil nil+X", "k=X k=b fix redrive": "nil+b"} {
		got := new(buggyJob).run(t, func(j *buggyJob) records {
			rows := j.left.ToTable("l")
			changesOf(rows).Filter(func(v string) bool { return v == "X+X" || v == "b+b" }).To(out)
			return changesOf(rows.Map(j.check))
		}, script)
		require.Equal(t, want, strings.Join(got, " "), script)
	}
}

func TestJoinWithOwnChangesNeedsACopy(t *testing.T) {
	job := func(side func(table) table) *stream.Topology {
		top := stream.New("app")
		rows := top.Table(left)
		changesOf(rows).ToTable("last-change", state.TTL(time.Second)).OuterJoin(side(rows), fullOuter).Updates().To(out)
		return top
	}
	_, err := job(stream.Identity).Build(stream.Config{Brokers: []string{"unused:9092"}, StateDir: "unused"})
	require.ErrorContains(t, err, "both sides of the join derive from the same table: materialize one of them with Updates and ToTable")

	d := streamtest.New(t, job(func(rows table) table { return rows.Updates().ToTable("copy") }))
	d.Send(left, "k", "a", at(0))
	require.Equal(t, map[string]string{"k": "nil+a+a"}, d.Latest(out))
	d.Advance(at(1000))
	require.Equal(t, map[string]string{"k": "nil+a"}, d.Latest(out))
}
