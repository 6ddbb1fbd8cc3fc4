package faults

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// Matching topics are randomly created, expanded, deleted and recreated while instances are killed and restarted. Each
// record must be counted once.
func TestPatternsAtRandom(t *testing.T) {
	t.Parallel()
	of := map[string]func(string) *stream.Topology{"counted": countRepartitioned, "kept": countDirect}
	for name, top := range of {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPatternApp(t)
			p.of = top
			p.atRandom(12, name == "counted")
		})
	}
	for _, name := range []string{"counted", "kept"} {
		t.Run(name+" on Kafka", func(t *testing.T) {
			t.Parallel()
			p := newPatternAppOn(t, kafkatest.Shared(t).Addrs(), "random-"+name, 20*time.Second)
			p.of = of[name]
			p.atRandom(8, name == "counted")
		})
	}
}

// atRandom performs random steps, which include adding partitions if grow is set. One topic is never deleted, because
// the task count is undefined without a match.
func (p *patternApp) atRandom(steps int, grow bool) {
	rng := tier.Random(p.t)
	p.create("stays", 2)
	p.write("stays", 10)
	instances := []*instance{p.start("one", fastWatch), p.start("two", fastWatch)}
	for n := range steps {
		i := rng.IntN(len(instances))
		at := instances[i]
		others := slices.Sorted(maps.Keys(p.parts))
		others = slices.DeleteFunc(others, func(topic string) bool { return topic == "stays" })
		what := rng.IntN(5)
		p.t.Logf("%v step %d: %d", time.Now().Format(time.TimeOnly), n, what)
		switch {
		case what == 0:
			instances[i] = p.restart(at, at.kill(rng.IntN(101), rng.Int64()))
		case what == 1:
			require.NoError(p.t, at.stop())
			instances[i] = p.restart(at, at.fs)
		case what == 2 && len(others) > 0:
			topic := others[rng.IntN(len(others))]
			p.awaitCounts() // deletion would lose unprocessed records
			p.remove(topic)
			if rng.IntN(2) == 0 {
				p.create(topic, 2)
			}
		case grow && rng.IntN(2) == 0:
			topic := fmt.Sprint("grown-", n)
			p.create(topic, 1+rng.IntN(3))
			p.write(topic, 5)
			if rng.IntN(2) == 0 {
				p.awaitCounts()
			}
			p.grow(topic)
		default:
			p.create(fmt.Sprint("new-", n), 2)
		}
		for topic := range p.parts {
			p.write(topic, 5)
		}
	}
	p.awaitCounts()
	for _, i := range instances {
		require.NoError(p.t, i.stop())
	}
}
