package deployments

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

var (
	firstSequence = flag.Uint64("sequences.first", 0, "seed of the first sequence")
	maxReleases   = flag.Int("sequences.releases", 6, "most releases in a sequence, after its first")
)

var crashPoints = []restore.Point{
	deploy.AfterFollow, deploy.AfterSavepoint, deploy.AfterStop, deploy.AfterHandover, restore.AfterMark, restore.AfterRows,
}

// A sequence deploys random releases while retention and compaction remove input.
type sequence struct {
	*world
	rng     *rand.Rand
	oracle  *oracle
	names   int
	minute  int
	outage  atomic.Bool
	fields  int  // the highest branch.field that has run
	expired bool // the stream has lost records
	tally
}

// Every accepted release equals the oracle in its sinks, and the printed remedies lead to an accepted release.
func TestSequencesOnExpiringTopics(t *testing.T) {
	counts := tally{map[string]int{}, map[string]int{}}
	for seed := *firstSequence; seed < *firstSequence+uint64(tier.Cases(3)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(_ *testing.T, w *world) {
				(&sequence{world: w, rng: rand.New(rand.NewPCG(seed, 0)), oracle: newOracle(), tally: counts}).play()
			})
		})
	}
	counts.report(t)
}

func (s *sequence) play() {
	kafkatest.SetTopicConfigs(s.t, s.addrs, "other", map[string]string{"cleanup.policy": "compact"})
	first := program{marker: s.newTopic(), revisions: map[string]int{}}
	for kind := range first.branches {
		first.branches[kind] = branch{
			on: s.rng.IntN(2) == 0, store: s.newName(), sink: s.newTopic(), factor: 1, calls: s.rng.IntN(4) == 0, global: s.rng.IntN(4) == 0,
		}
	}
	first.branches[lookupBranch].looksUp, first.branches[totalBranch].looksUp = true, s.rng.IntN(2) == 0
	first.branches[totalBranch].outage, first.branches[totalBranch].lastField = &s.outage, 1
	first.branches[totalBranch].field = s.rng.IntN(2)
	s.fields = 1
	s.send("new", 0, "all=0")
	checkSecondJob := s.startSecondJob()
	s.oracle.deploy(s.t, first)
	s.start(first.release())
	s.feed()
	undoable := ""
	for range 1 + s.rng.IntN(*maxReleases) {
		next := s.oracle.saved.running
		if undoable != "" && s.rng.IntN(3) == 0 {
			next.dropState, next.rollback = nil, undoable
		} else {
			next = s.edited(s.oracle.running)
		}
		undoable = s.deployWithRemedies(next)
		s.feed()
		s.check()
	}
	checkSecondJob()
}

func (s *sequence) newName() string {
	s.names++
	return fmt.Sprintf("n%03d", s.names)
}

func (s *sequence) newTopic() string {
	name := s.newName()
	kafkatest.CreateTopic(s.t, s.addrs, name, 1, map[string]string{"retention.ms": "-1"})
	return name
}

// successor returns a new release with the code of p, but without what it has declared for one deployment.
func (s *sequence) successor(p program) program {
	next := program{marker: s.newTopic(), branches: p.branches, streamed: p.streamed, since: p.since}
	next.revisions = maps.Clone(s.oracle.running.revisions)
	for kind := range next.branches {
		next.branches[kind].formerly = ""
	}
	return next
}

// edited returns the next release. It does not know which edits are safe.
func (s *sequence) edited(p program) program {
	p = s.successor(p)
	p.corrects, p.streamed = s.rng.IntN(2) == 0, ""
	for kind := range p.branches {
		b := &p.branches[kind]
		if b.sink, b.laterSink = cmp.Or(b.laterSink, b.sink), ""; b.copy != "" { // the oracle follows a copy through one release
			b.copy, b.sink = "", s.newTopic()
			s.replaceStore(b)
		}
	}
	for range 1 + s.rng.IntN(3) {
		total := &p.branches[totalBranch]
		switch b, edit := &p.branches[s.rng.IntN(branchKinds)], s.rng.IntN(9); {
		case !b.on || edit < 2:
			b.on = !b.on
		case edit == 2 && total.field == 1 && s.fields == 1:
			total.field = 2
		case edit < 4 && total.field == 0:
			total.field = total.lastField
		case edit < 4:
			total.field, total.lastField = 0, total.field
		case (edit == 4 || edit == 8) && b.formerly != "":
		case edit == 4:
			b.factor, b.alias = b.factor+1, s.newName()
		case edit == 8:
			b.formerly, b.groups = b.store, b.groupBy()
			b.store, b.alias = s.newName(), ""
		default:
			b.factor++
			p.revisions[b.store]++
			if p.since = (time.Time{}); edit > 5 {
				p.since = morning.Add(time.Duration(s.rng.IntN(s.minute)) * time.Minute)
			}
		}
	}
	return p
}

func (s *sequence) replaceStore(b *branch) {
	b.store, b.alias, b.formerly, b.groups = s.newName(), "", "", ""
}

// feed changes the table, and then extends the stream in both partitions. It may redrive what has failed so far, and delete older input.
func (s *sequence) feed() {
	o, key := s.oracle, func() string { return fmt.Sprint("k", s.rng.IntN(4)) }
	older, err := s.admin.ListEndOffsets(s.t.Context(), "in")
	require.NoError(s.t, err)
	s.minute++
	deleted, changed := key(), key()
	o.change(deleted, 0)
	o.change(changed, int64(1000*(s.minute+1)))
	s.send("other", s.minute, deleted, fmt.Sprint(changed, "=", o.table[changed]))
	s.settle()
	s.outage.Store(s.rng.IntN(3) == 0)
	for range 2 {
		s.minute += 1 + s.rng.IntN(40)
		for _, key := range []string{key(), clockKey(0), clockKey(1)} {
			r := streamRecord{key: key, value: 1 + s.rng.Int64N(9), minute: s.minute}
			s.send("in", r.minute, fmt.Sprint(r.key, "=", r.value))
			o.send(r, s.outage.Load())
		}
	}
	s.settle()
	s.outage.Store(false)
	if s.rng.IntN(2) == 0 {
		o.redrive()
		s.redriveAll()
		s.deleteRecords("failed")
	}
	if s.rng.IntN(4) == 0 {
		_, err := s.admin.DeleteRecords(s.t.Context(), older.Offsets())
		require.NoError(s.t, err)
		s.expired = true
	}
	if s.rng.IntN(2) == 0 {
		s.cluster.Compact()
	}
}

func (s *sequence) check() {
	for kind, b := range s.oracle.running.branches {
		var rows []string
		for key, n := range s.oracle.rows[b.sink] {
			rows = append(rows, fmt.Sprint(key, "=", n))
		}
		switch {
		case !b.on:
		case kind == totalBranch || kind == viewBranch:
			s.hasRows(b.sink, rows...)
		default:
			s.hasRecords(b.sink, s.oracle.records[b.sink]...)
		}
	}
}

var particulars = regexp.MustCompile(`(?s)[,;].*| (and store )?n\d{3}(-groups)?| since .*| (from|offset) .*| at \S+|\d`)

// attempt deploys and starts a release. It returns the ID of the deployment, or the refusal.
func (s *sequence) attempt(p program) (id string, refusal []remedy.Problem) {
	before, options := s.inventory(), deploy.Options{Rollback: p.rollback, ReplayOutputs: p.replays}
	first := options
	if s.rng.IntN(5) == 0 {
		first.Hook = crashAt(crashPoints[s.rng.IntN(len(crashPoints))]).Hook
	}
	s.dropState = p.dropState
	defer func() { s.dropState = nil }()
	done, err := s.try(p.release(), first)
	if errors.Is(err, errCrash) {
		done, err = s.try(p.release(), options)
	}
	fmt.Fprintf(&s.log, "attempt at minute %d: %+v: %v\n", s.minute, p, err)
	if err != nil {
		require.ErrorAs(s.t, err, new(*inventory.RefusedError))
		require.Equal(s.t, before, s.inventory(), "a refusal has changed the inventory")
		require.NotContains(s.t, err.Error(), "cannot be restored", "the sources have all records since the savepoint")
		s.outcomes["refused: "+particulars.ReplaceAllString(err.Error(), "")]++
		refusal = problemsOf(err)
		require.NotEmpty(s.t, refusal, "the refusal is only a text: %v", err)
		return "", refusal
	}
	s.outcomes["accepted"]++
	s.oracle.erase(before)
	s.oracle.deploy(s.t, p)
	s.fields = max(s.fields, p.branches[totalBranch].field)
	s.start(p.release())
	return done.ID, nil
}

// deployWithRemedies returns the ID of the deployment, unless that is a rollback.
func (s *sequence) deployWithRemedies(p program) (id string) {
	s.follow(&p, func(p program) (refusal []remedy.Problem) {
		id, refusal = s.attempt(p)
		return refusal
	})
	if p.rollback != "" {
		return ""
	}
	return id
}
