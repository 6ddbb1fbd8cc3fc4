package streamsql_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// ordinaryEdits holds the versions of some views: a window gains a sum, and a filter is added or changed before a sink or an aggregate.
var ordinaryEdits = [3][]string{
	{
		`SELECT window_start, count(*) FROM tumble(events, ts, INTERVAL '1 day') GROUP BY 1`,
		`SELECT window_start, count(*), sum(n) FROM tumble(events, ts, INTERVAL '1 day') GROUP BY 1`,
	},
	{`SELECT id, n FROM items`, `SELECT id, n FROM items WHERE n >= 100`, `SELECT id, n FROM items WHERE n >= 10`},
	{`SELECT k, sum(n) FROM items WHERE n >= 100 GROUP BY k`, `SELECT k, sum(n) FROM items WHERE n >= 10 GROUP BY k`},
}

// An editedFile is a release with one version of each of those views.
type editedFile struct {
	names    [3]string
	versions [3]int
	moves    int               // of the windows to a new topic
	calls    map[string]string // by function and view
}

func (f editedFile) String() (text string) {
	for i, name := range f.names {
		topic := [3]int{3 + f.moves, 1, 2}[i]
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW %s WITH (topic = 'out%d') AS %s;\n", name, topic, ordinaryEdits[i][f.versions[i]])
	}
	for _, call := range f.calls {
		text += call
	}
	return text
}

func (f editedFile) compare(t *testing.T, stored *inventory.Inventory) *releasecheck.Comparison {
	p, tasks := planOf(t, f.String())
	return releasecheck.Compare(p, tasks, stored, releasecheck.Facts{})
}

func (f *editedFile) add(calls ...remedy.Remedy) {
	f.calls = maps.Clone(f.calls)
	for _, call := range calls {
		f.calls[fmt.Sprint(call.Kind, call.Args[0])] = call.In(remedy.SQL)
	}
}

// Each of these edits would leave wrong rows, so it is refused. Any of its remedies leads to an accepted release.
func TestRemediesOfOrdinaryEditsInAnyOrder(t *testing.T) {
	for seed := range uint64(tier.Cases(10)) {
		rng := rand.New(rand.NewPCG(seed+1, 0))
		running := editedFile{names: [3]string{"daily", "listed", "sums"}, calls: map[string]string{}}
		for range 6 {
			stored, next, i := inventoryOf(t, running.String()), running, rng.IntN(len(ordinaryEdits))
			next.versions[i] = (next.versions[i] + 1) % len(ordinaryEdits[i])
			refusal := next.compare(t, stored)
			require.Equal(t, releasecheck.Refused, refusal.Verdict, "%v\n%v", running, next)
			require.NotRegexp(t, internalName, refusal.Err().Error())
			if last := len(refusal.Refusals) - 1; refusal.Refusals[last].Remedies[0].Kind == remedy.NewViewSink {
				next.moves, refusal.Refusals = next.moves+1, refusal.Refusals[:last]
			}
			choices := refusal.Refusals[len(refusal.Refusals)-1].Remedies
			chosen := choices[rng.IntN(len(choices))]
			switch chosen.Kind {
			case remedy.Backfill:
				next.add(chosen.Args[0].(remedy.All)...)
			case remedy.RevertEdit:
				next = running
			case remedy.NewApplication:
				stored = nil
			case remedy.StartViewsEmpty:
				next.add(remedy.DroppedCall.With(next.names[i]))
				delete(next.calls, fmt.Sprint(remedy.BackfillCall, next.names[i]))
				next.names[i] += "2"
			default:
				t.Fatalf("unknown remedy: %s", chosen.In(remedy.SQL))
			}
			require.NoError(t, next.compare(t, stored).Err(), "%v\n%s\n%v", running, chosen.In(remedy.SQL), next)
			running = next
		}
	}
}
