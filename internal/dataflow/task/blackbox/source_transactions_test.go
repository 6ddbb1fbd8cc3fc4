package task_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// capturedTables is the task of serial views over three captured tables, with the records that it has yet to fetch.
type capturedTables struct {
	*fixture
	writers map[string]*task.Task // by table
	offsets map[string]int64
	views   *task.Task
	pending map[string][]*kgo.Record // by repartition topic
}

var tableNames = []string{"a", "b", "c"}

func newCapturedTables(t *testing.T) *capturedTables {
	top, file := stream.New("job"), &graph.SQLFile{Name: "job.sql"}
	top.Locate("job.sql:1")
	var all []stream.Stream[string, string]
	for _, name := range tableNames {
		all = append(all, top.Stream(stream.NewTopic(name, serde.String, serde.String)).Repartition(name+"-serial"))
		top.AnyOrder(name + "-serial")
		file.Statements = append(file.Statements, &graph.Statement{
			Name: name, StoredName: name, CapturedTopic: name, Definition: graph.Definition{Kind: "table", Serial: true},
		})
	}
	all[0].Merge(all[1:]...).To(out)
	graph.Of(top).AddSQLFile(file)
	c := &capturedTables{fixture: newFixture(t, top, 1), writers: map[string]*task.Task{}, offsets: map[string]int64{},
		pending: map[string][]*kgo.Record{}}
	c.now = 1_700_000_000_000
	for _, sub := range c.plan.Subs {
		if tk := c.open(sub.ID, 0); len(tk.InputList()) == 1 {
			c.writers[tk.InputList()[0].Topic] = tk
		} else {
			c.views = tk
		}
	}
	return c
}

// commit writes a transaction with one change for each name. The value of a change is the sequence.
func (c *capturedTables) commit(sequence int, tables ...string) {
	var topics []string
	if len(tables) > 1 {
		topics = slices.Compact(slices.Sorted(slices.Values(tables)))
	}
	for i, name := range tables {
		r := rec(name, c.nextOffset(name), c.now)
		mark := tablehooks.NewMark(uint64(sequence), !slices.Contains(tables[i+1:], name), topics)
		r.Value, r.Headers = []byte(strconv.Itoa(sequence)), []kgo.RecordHeader{{Key: tablehooks.TransactionHeader, Value: mark}}
		c.writers[name].Add(name, []*kgo.Record{r}, r.Offset+1)
		run(c.t, c.writers[name])
	}
	for _, r := range c.sent {
		r.Offset = c.nextOffset(r.Topic)
		c.pending[r.Topic] = append(c.pending[r.Topic], r)
	}
	c.sent = nil
}

func (c *capturedTables) nextOffset(topic string) int64 {
	c.offsets[topic]++
	return c.offsets[topic] - 1
}

func serialTopic(table string) string { return "job-" + table + "-serial-repartition" }

// fetch delivers up to n records of a table.
func (c *capturedTables) fetch(table string, n int) {
	topic := serialTopic(table)
	n = min(n, len(c.pending[topic]))
	c.views.Add(topic, c.pending[topic][:n], 0)
	c.pending[topic] = c.pending[topic][n:]
}

// lose removes the next record of a table.
func (c *capturedTables) lose(table string) {
	c.pending[serialTopic(table)] = c.pending[serialTopic(table)][1:]
}

func (c *capturedTables) processed() []string {
	run(c.t, c.views)
	return c.values("out")
}

func (c *capturedTables) wait(d time.Duration) {
	c.now += d.Milliseconds()
	c.views.Tick(c.now, false, func(string, int32) {})
}

func (c *capturedTables) setDraining(isDraining bool) {
	limit := task.NoLimit
	limit.IsDraining = isDraining
	c.views.SetLimits(func(*task.Input) task.Limit { return limit })
}

func TestStepEndsOnlyBetweenSourceTransactions(t *testing.T) {
	for seed := range uint64(30) {
		c, rng, sizes := newCapturedTables(t), rand.New(rand.NewPCG(seed, 0)), map[string]int{}
		for sequence := 1; sequence <= 40; sequence++ {
			tables := make([]string, 1+rng.IntN(5))
			for i := range tables {
				tables[i] = tableNames[rng.IntN(len(tableNames))]
			}
			c.commit(sequence, tables...)
			sizes[strconv.Itoa(sequence)] = len(tables)
		}
		for round := 0; len(sizes) > 0; round++ {
			require.Less(t, round, 2000, "seed %d: transactions %v wait for good", seed, slices.Sorted(maps.Keys(sizes)))
			c.fetch(tableNames[rng.IntN(len(tableNames))], rng.IntN(6))
			_, err := c.views.Step(1 + rng.IntN(3))
			require.NoError(t, err)
			counts := map[string]int{}
			for _, sequence := range c.values("out") {
				counts[sequence]++
			}
			for sequence, n := range counts {
				require.Equal(t, sizes[sequence], n, "seed %d: changes of transaction %s", seed, sequence)
				delete(sizes, sequence)
			}
		}
	}
}

func TestWaitForALostPartOfASourceTransactionEnds(t *testing.T) {
	for name, end := range map[string]func(c *capturedTables) (more []string){
		"at a later change of its table": func(c *capturedTables) []string {
			c.commit(2, "b")
			c.fetch("b", 1)
			return []string{"2"}
		},
		"after a minute": func(c *capturedTables) []string {
			c.wait(time.Minute)
			return nil
		},
		"in a drain": func(c *capturedTables) []string {
			c.setDraining(true)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCapturedTables(t)
			c.commit(1, "a", "b")
			c.lose("b")
			c.fetch("a", 1)
			require.Empty(t, c.processed())
			more := end(c)
			require.ElementsMatch(t, append(more, "1"), c.processed())

			c.setDraining(false)
			c.wait(time.Hour)
			c.commit(3, "a", "b")
			c.fetch("a", 1)
			require.Empty(t, c.processed(), "a later transaction waits again")
			c.fetch("b", 1)
			require.Equal(t, []string{"3", "3"}, c.processed())
		})
	}
}

func TestTableThatWasOverdueIsAwaitedAgainOnceItDelivers(t *testing.T) {
	c := newCapturedTables(t)
	for sequence := 1; sequence <= 3; sequence++ {
		c.commit(sequence, "a", "b")
	}
	c.fetch("a", 2)
	require.Empty(t, c.processed())
	c.wait(time.Minute)
	require.Equal(t, "[1 2]", fmt.Sprint(c.processed()), "the second transaction does not wait for another minute")
	c.fetch("b", 2)
	require.Equal(t, "[1 2]", fmt.Sprint(c.processed()))
	c.fetch("a", 1)
	require.Empty(t, c.processed())
	c.fetch("b", 1)
	require.Equal(t, "[3 3]", fmt.Sprint(c.processed()))
}

func TestRestOfATransactionThatADrainHasSplitDoesNotWait(t *testing.T) {
	c := newCapturedTables(t)
	c.commit(1, "a", "b")
	c.fetch("a", 1)
	c.setDraining(true)
	require.Len(t, c.processed(), 1)
	c.setDraining(false)
	c.fetch("b", 1)
	require.Len(t, c.processed(), 1)
}
