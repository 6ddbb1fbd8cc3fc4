package sim

import (
	"flag"
	"fmt"
	"iter"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/test/tier"
)

var (
	seed  = flag.Uint64("sim.seed", 0, "play this seed")
	seeds = flag.Int("sim.seeds", 0, "play so many seeds, from sim.seed on")
	delay = flag.Uint64("sim.delays", 0, "draw other delays of messages, and leave all else as it is")
	log   = flag.Bool("sim.log", false, "show also what happens where nothing is wrong")
)

// player is set in the environment of processes that play seeds themselves.
const player = "WEIR_SIM_PLAYER"

// TestSeeds plays what seeds draw. A seed says what happens, and when; in which order the runtime lets goroutines run that
// could all run, it does not: what failed once may take some attempts (-count) to fail again.
func TestSeeds(t *testing.T) {
	next, n := max(*seed, 1), *seeds
	if n == 0 && *seed == 0 {
		n = tier.Size(30, 200)
	}
	end := next + uint64(max(n, 1))
	if os.Getenv(player) != "" {
		debug.SetGCPercent(400)
		for ; next < end; next++ {
			t.Run(fmt.Sprint(next), func(t *testing.T) { play(t, draw(next)) })
		}
		return
	}
	for stalls := 0; next < end && !(t.Failed() && isSet("test.failfast")); {
		out, reached, err := playApart(t, next, end, *delay+uint64(stalls))
		if reached > next {
			next, stalls = reached, 0
		}
		if isStalled(out) && stalls < 10 {
			stalls++
			continue
		}
		if next++; err != nil {
			t.Errorf("seed %d: %v\n%s", reached, err, out)
		} else if *log {
			t.Logf("%s", out)
		}
	}
}

// isSet reports whether a flag of package testing is.
func isSet(name string) bool { return flag.Lookup(name).Value.String() == "true" }

var (
	begun  = regexp.MustCompile(`(?m)^=== RUN +TestSeeds/(\d+)\n`)
	passed = regexp.MustCompile(`(?m)^(=== RUN| *--- PASS).*\n`)
)

// playApart plays seeds in a process of their own: some faults would end this one. It returns what that said of those that
// failed, and the last seed that it came to.
func playApart(t *testing.T, from, end, delays uint64) (out string, reached uint64, err error) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// Without a timeout, the runtime sees when nothing can go on. One processor leaves the least to chance.
	c := exec.CommandContext(t.Context(), self, "-test.run=^TestSeeds$", "-test.v", "-test.timeout=0",
		fmt.Sprint("-test.failfast=", isSet("test.failfast")),
		fmt.Sprint("-sim.seed=", from), fmt.Sprint("-sim.seeds=", end-from), fmt.Sprint("-sim.log=", *log),
		fmt.Sprint("-sim.delays=", delays))
	c.Env = append(os.Environ(), player+"=1", "GOMAXPROCS=1")
	text, err := c.CombinedOutput()
	reached = from
	if all := begun.FindAllSubmatch(text, -1); len(all) > 0 {
		reached, _ = strconv.ParseUint(string(all[len(all)-1][1]), 10, 64)
	}
	return passed.ReplaceAllString(string(text), ""), reached, err
}

const asleep = "fatal error: all goroutines are asleep"

var locked = regexp.MustCompile(`\nsync\.\(\*(RW)?Mutex\)\.R?Lock\(`)

// isStalled reports whether time stood still because a goroutine waited for a lock whose owner waited for time to pass: a bubble
// of synctest does not take the first for blocked. With other delays that seldom comes again; a deadlock does.
func isStalled(out string) bool { return strings.Contains(out, asleep) && locked.MatchString(out) }

// play simulates a plan.
func play(t *testing.T, p plan) {
	var w *world
	var err error
	defer func() {
		if stuck := recover(); stuck != nil {
			err = fmt.Errorf("%v\n%v\n%s", err, stuck, stacks())
		}
		if *log && err == nil {
			t.Logf("%v%s", p, w.log.buf.String())
		}
		if err != nil {
			t.Errorf("%v%s\nwrong: %v\nagain: go test ./internal/test/sim -run TestSeeds -sim.seed %d -sim.delays %d -count 10",
				p, w.log.buf.String(), err, p.seed, *delay)
		}
	}()
	synctest.Test(t, func(*testing.T) {
		w, err = simulate(p)
		wait(time.Minute) // for what clients do behind their Close; who is left then waits for ever
	})
}

// stacks are those of the goroutines that are left in bubbles.
func stacks() string {
	text := make([]byte, 1<<20)
	var left []string
	for _, g := range strings.Split(string(text[:runtime.Stack(text, true)]), "\n\n") {
		if head, _, _ := strings.Cut(g, "\n"); strings.Contains(head, "synctest bubble") {
			left = append(left, g)
		}
	}
	return strings.Join(left, "\n\n")
}

func keys[K comparable, V any](m map[K]V) iter.Seq[K] { return maps.Keys(m) }
