package deployments

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

var (
	sequenceCount = flag.Uint64("sequences", 4, "number of generated sequences of deployments")
	firstSequence = flag.Uint64("sequences.first", 0, "seed of the first sequence")
	maxReleases   = flag.Int("sequences.releases", 6, "most releases in a sequence, after its first")
)

var crashPoints = []restore.Point{
	deploy.AfterFollow, deploy.AfterSavepoint, deploy.AfterStop, deploy.AfterHandover, restore.AfterMark, restore.AfterRows,
}

// A sequence deploys random releases while retention and compaction remove input.
type sequence struct {
	*world
	rng      *rand.Rand
	oracle   oracle
	names    int
	minute   int
	outage   atomic.Bool
	outcomes map[string]int
}

// Every accepted release equals the oracle in its sinks, and the printed remedies lead to an accepted release.
func TestSequencesOnExpiringTopics(t *testing.T) {
	outcomes := map[string]int{}
	for seed := *firstSequence; seed < *firstSequence+*sequenceCount; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulateForm(t, byCommand, func(_ *testing.T, w *world) {
				(&sequence{world: w, rng: rand.New(rand.NewPCG(seed, 0)), outcomes: outcomes}).play()
			})
		})
	}
	attempts := 0
	for _, n := range outcomes {
		attempts += n
	}
	for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%5d, %4.1f%% of %d attempts: %s", outcomes[outcome], 100*float64(outcomes[outcome])/float64(attempts), attempts, outcome)
	}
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
	first.branches[totalBranch].outage = &s.outage
	s.send("new", 0, "all=0")
	s.oracle = oracle{table: map[string]int64{}, rows: map[string]map[string]int64{}, records: map[string][]string{}}
	s.oracle.retired = map[string]retiredStore{}
	s.oracle.deploy(s.t, first, false)
	s.start(first.release())
	s.feed()
	var previous program
	undoable := ""
	for range 1 + s.rng.IntN(*maxReleases) {
		if undoable != "" && s.rng.IntN(4) == 0 {
			previous.dropState = nil
			_, _ = s.attempt(previous, undoable) // a binary cannot follow remedies, so after a refusal the deployed one continues
			undoable = ""
		} else {
			previous = s.oracle.running
			undoable = s.deployWithRemedies(s.edited(previous))
		}
		s.feed()
		s.check()
	}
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

// edited returns the next release. It does not know which edits are safe.
func (s *sequence) edited(p program) program {
	p.marker, p.calls, p.revisions = s.newTopic(), "", maps.Clone(p.revisions)
	p.options, p.currentRows, p.corrects = nil, false, s.rng.IntN(2) == 0
	p.dropState, p.migrates = nil, false
	for kind := range p.branches {
		b := &p.branches[kind]
		if b.sink, b.laterSink = cmp.Or(b.laterSink, b.sink), ""; b.copies { // the oracle follows a copy through one release
			b.copies, b.store, b.sink = false, s.newName(), s.newTopic()
		}
	}
	for range 1 + s.rng.IntN(3) {
		switch b, edit := &p.branches[s.rng.IntN(branchKinds)], s.rng.IntN(8); {
		case !b.on || edit < 2:
			b.on = !b.on
		case edit < 4:
			p.branches[totalBranch].bonus = !p.branches[totalBranch].bonus
		case edit == 4:
			b.factor, b.renamed = b.factor+1, !b.renamed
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

// feed changes the table, and then extends the stream in both partitions. It redrives what has failed, and may delete older input.
func (s *sequence) feed() {
	o, key := &s.oracle, func() string { return fmt.Sprint("k", s.rng.IntN(4)) }
	older, err := s.admin.ListEndOffsets(s.t.Context(), "in")
	require.NoError(s.t, err)
	s.minute++
	deleted, changed := key(), key()
	delete(o.table, deleted)
	o.table[changed] = int64(1000 * (s.minute + 1))
	delete(o.copied, deleted)
	o.copied[changed] = o.table[changed]
	s.send("other", s.minute, deleted, fmt.Sprint(changed, "=", o.table[changed]))
	s.settle()
	s.outage.Store(s.rng.IntN(4) == 0)
	for range 2 {
		s.minute += 1 + s.rng.IntN(40)
		for _, key := range []string{key(), clockKey(0), clockKey(1)} {
			r := streamRecord{key, 1 + s.rng.Int64N(9), s.minute, o.table[key]}
			s.send("in", r.minute, fmt.Sprint(r.key, "=", r.value))
			o.stream, o.unread = append(o.stream, r), r.minute+1
			for kind, b := range o.running.branches {
				if b.on {
					o.process(kind, b, r)
				}
			}
		}
	}
	s.settle()
	if s.outage.Swap(false) {
		s.redrive(nil)
		s.settle()
		s.deleteRecords("failed")
	}
	if s.rng.IntN(4) == 0 {
		_, err := s.admin.DeleteRecords(s.t.Context(), older.Offsets())
		require.NoError(s.t, err)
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

var (
	generatedName = regexp.MustCompile(`\bn\d{3}\b`)
	particulars   = regexp.MustCompile(`(?s)[,;].*| (and store )?n\d{3}(-renamed)?| since .*| at \S+`)
)

// attempt deploys and starts a release. It returns the ID of the deployment, or the first reason of the refusal with its remedies.
func (s *sequence) attempt(p program, rollback string) (id, refusal string) {
	before, options := s.inventory(), deploy.Options{}
	if s.rng.IntN(5) == 0 {
		options = crashAt(crashPoints[s.rng.IntN(len(crashPoints))])
	}
	options.Rollback, s.dropState = rollback, p.dropState
	defer func() { s.dropState = nil }()
	done, err := s.try(p.release(), options)
	if errors.Is(err, errCrash) {
		done, err = s.try(p.release(), deploy.Options{Rollback: rollback})
	}
	fmt.Fprintf(&s.log, "attempt at minute %d: %+v, rollback %q: %v\n", s.minute, p, rollback, err)
	if err != nil {
		require.ErrorAs(s.t, err, new(*inventory.RefusedError))
		require.Equal(s.t, before, s.inventory(), "a refusal has changed the inventory")
		refusal = remedy.Lines(err.Error())[0]
		s.outcomes["refused: "+particulars.ReplaceAllString(refusal, "")]++
		return "", refusal
	}
	s.outcomes["accepted"]++
	s.oracle.deploy(s.t, p, rollback != "")
	s.start(p.release())
	return done.ID, ""
}

// deployWithRemedies follows one remedy of each refusal at random. That must end the refusal, but may reveal another.
func (s *sequence) deployWithRemedies(p program) string {
	for last, attempts := "", 0; ; attempts++ {
		id, refusal := s.attempt(p, "")
		if refusal == "" {
			return id
		}
		require.NotEqual(s.t, last, refusal, "the remedy has no effect")
		require.Less(s.t, attempts, 50, "the remedies lead in a circle")
		choices, subject := strings.Split(refusal, "\n"), generatedName.FindString(refusal)
		s.rng.Shuffle(len(choices), reflect.Swapper(choices))
		followed := slices.ContainsFunc(choices, func(choice string) bool { return s.follow(&p, subject, choice) })
		require.True(s.t, followed, "no remedy applies: %s", refusal)
		last = refusal
	}
}

// follow applies a remedy for the store or sink called subject, and reports whether it knows how.
func (s *sequence) follow(p *program, subject, choice string) (followed bool) {
	i := slices.IndexFunc(p.branches[:], func(b branch) bool { return b.store == subject || b.sink == subject })
	switch {
	case strings.Contains(choice, "remove the Backfill call"):
		clear(p.revisions)
	case strings.Contains(choice, "give it another name"):
		p.branches[i].store, p.calls = s.newName(), "" // they may name the store; those that are needed are printed again
	case strings.Contains(choice, "write to another topic"):
		p.branches[i].sink = s.newTopic()
	case strings.Contains(choice, "with the deployed version"):
		s.restoreAndStart(s.oracle.running.release(), restore.Options{})
		s.settle()
	case strings.Contains(choice, "add the sink in a later release"):
		p.branches[i].sink, p.branches[i].laterSink = s.newTopic(), subject
	case strings.Contains(choice, "delete its records"):
		s.deleteRecords(subject)
		delete(s.oracle.rows, subject)
		delete(s.oracle.records, subject)
	case strings.Contains(choice, "begin earlier"):
		p.since = time.Time{}
	case strings.Contains(choice, "revert the change"):
		marker := p.marker
		*p = s.oracle.running
		p.marker, p.calls, p.dropState, p.revisions = marker, "", nil, maps.Clone(p.revisions)
	case strings.Contains(choice, "derive it from a copy"):
		p.branches[i].copies = true
	case strings.Contains(choice, "declare Topology.Migrate"):
		p.migrates = true
	case printedDropState.MatchString(choice) && (!strings.Contains(choice, "top.Dropped") || s.rng.IntN(2) == 0):
		p.dropState = append(p.dropState, printedDropState.FindStringSubmatch(choice)[1])
	case !p.declare(choice):
		require.Regexp(s.t, notFollowed, choice, "a remedy is not tested")
		return false
	}
	return true
}

var (
	printedDropState = regexp.MustCompile(`set drop-state to (\S+)`)
	// notFollowed matches the cause of a refusal, the remedies for a rename, which is always declared, and those that need other code.
	notFollowed = regexp.MustCompile(
		`do one of these:$|was renamed|had another name|derive the new results|another encoded name|use Stream and ToTable`)
)

// declare adds the declarations that a remedy prints, and reports whether it has any. Every rename is already declared.
func (p *program) declare(choice string) (found bool) {
	if strings.Contains(choice, "stream.RepeatCalls()") {
		p.options, found = append(p.options, stream.RepeatCalls()), true
	}
	for _, table := range []string{"new", "other"} {
		if strings.Contains(choice, fmt.Sprintf("stream.CurrentRows(%q)", table)) {
			p.options, p.currentRows, found = append(p.options, stream.CurrentRows(table)), p.currentRows || table == "other", true
		}
	}
	if since := sinceIn(choice); !since.IsZero() {
		p.since, found = since, true
	}
	for _, call := range printedCall.FindAllStringSubmatch(choice, -1) {
		switch call[1] {
		case "Backfill":
			p.revisions[strings.TrimSuffix(call[2], renameSuffix)], found = int(number(call[4])), true
		case "Dropped", "DroppedBefore":
			p.calls, found = p.calls+call[0]+") ", true
		}
	}
	return found
}
