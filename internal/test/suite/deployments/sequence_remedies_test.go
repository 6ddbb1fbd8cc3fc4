package deployments

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/stream"
)

// A printedRemedy is one alternative in the refusal of a generated release.
type printedRemedy struct {
	*sequence
	kind        *remedyKind
	text, cause string
	further     string // the problems that are printed below it
	p           *program
	b           *branch // that the cause names, or nil
}

// A remedyKind says what a user does who reads a phrase.
type remedyKind struct {
	phrase string
	apply  func(printedRemedy)
	holds  func(printedRemedy) bool // the condition that the remedy states, or nil
	plans  bool                     // it goes on with the remedies that "streamrun plan" prints
}

// remedyKinds is searched in order.
var remedyKinds = []*remedyKind{
	{phrase: "add --replay-outputs", apply: func(r printedRemedy) { r.p.replays = true }},
	{phrase: "deploy the older code as a new release", plans: true, apply: func(r printedRemedy) { *r.p = r.successor(*r.p) }},
	{phrase: "revert the change", apply: func(r printedRemedy) { *r.p = r.successor(r.oracle.running) }},
	{phrase: "remove the Backfill call", apply: func(r printedRemedy) { clear(r.p.revisions) }},
	{phrase: "give it another name", apply: printedRemedy.replace},
	{phrase: "rename the operator and declare Topology.Dropped", apply: func(r printedRemedy) {
		drop := `top.Dropped("` + r.b.store + `") `
		r.replace()
		r.p.calls += drop
	}},
	{phrase: "derive it from a copy", apply: func(r printedRemedy) {
		r.b.copy = r.newName()
		if strings.Contains(r.text, "and rename repartition") {
			r.b.groups = r.newName()
		}
	}},
	{phrase: "use Stream and ToTable", apply: func(r printedRemedy) { r.p.streamed = r.newName() }},
	{
		phrase: "if it was renamed, declare top.Renamed", apply: printedRemedy.declareRename,
		holds: func(r printedRemedy) bool {
			return r.b != nil && r.b.on && r.b.formerly == generatedName.FindString(r.cause)
		},
	},
	{phrase: "if the table had another name", holds: func(printedRemedy) bool { return false }}, // it is always named after its topic
	{
		phrase: "if it was renamed, keep its encoded name", apply: func(r printedRemedy) { r.b.field, r.p.migrates = r.field(), 0 },
		holds: func(r printedRemedy) bool { return r.b.field != 0 },
	},
	{
		phrase: "give it another encoded name", apply: func(r printedRemedy) { r.b.field = r.fields + 1 },
		holds: func(r printedRemedy) bool { return r.fields+1 < len(totalTypes) },
	},
	{
		phrase: "if the sources still have those records, begin earlier", apply: func(r printedRemedy) { r.p.since = time.Time{} },
		holds: func(r printedRemedy) bool { return !r.expired },
	},
	{phrase: "declare Topology.Migrate", apply: func(r printedRemedy) { r.p.migrates = r.field() }},
	{phrase: "to erase the old values", apply: printedRemedy.erase},
	{phrase: "write to another topic", apply: func(r printedRemedy) { r.b.sink = r.newTopic() }},
	{phrase: "write to a new topic", apply: func(r printedRemedy) { r.b.sink = r.newTopic() }},
	{phrase: "write its results to a new sink", apply: func(r printedRemedy) { r.b.sink = r.newTopic() }},
	{phrase: "add the sink in a later release", apply: func(r printedRemedy) { r.b.sink, r.b.laterSink = r.newTopic(), r.b.sink }},
	{phrase: "delete its records", apply: func(r printedRemedy) {
		r.deleteRecords(r.b.sink)
		delete(r.oracle.rows, r.b.sink)
		delete(r.oracle.records, r.b.sink)
	}},
	{phrase: "declare top.Dropped(", apply: func(r printedRemedy) { []func(){r.declare, r.setDropState}[r.rng.IntN(2)]() }},
	{phrase: "to accept that, set drop-state", apply: printedRemedy.setDropState},
	{phrase: "to continue with the old rows, set drop-state", apply: printedRemedy.setDropState},
	{phrase: "declare top.Backfill(", apply: printedRemedy.declare},
	{phrase: "pass stream.Since", apply: printedRemedy.declare},
	{phrase: "declare top.DroppedBefore(", apply: printedRemedy.declare},
	{phrase: "pass stream.RepeatCalls()", apply: printedRemedy.declare},
	{phrase: "pass stream.CurrentRows(", apply: printedRemedy.declare},
}

var (
	generatedName    = regexp.MustCompile(`\bn\d{3}(-groups)?\b`)
	printedDropState = regexp.MustCompile(`set drop-state to (\S+)`)
	printedField     = regexp.MustCompile(`Bonus(\d)`)
	printedSink      = regexp.MustCompile(`write to an empty topic instead of (n\d{3})`)
	listedStores     = regexp.MustCompile(`part of store .*`) // consent for one shortens the list
)

func causeOf(problem string) string {
	cause, _, _ := strings.Cut(problem, "; ")
	return listedStores.ReplaceAllString(cause, "")
}

func causesOf(refusal string) (causes []string) {
	for _, problem := range remedy.Lines(refusal) {
		if problem != "" {
			causes = append(causes, causeOf(problem))
		}
	}
	return causes
}

// follow applies one remedy of each refusal at random, until try accepts the release. No remedy may lead to a problem that was not printed.
func (s *sequence) follow(p *program, try func(program) (refusal string)) {
	refusal := try(*p)
	for attempts := 0; refusal != ""; attempts++ {
		require.Less(s.t, attempts, 50, "the remedies lead in a circle")
		known, chosen := causesOf(refusal), s.chooseRemedy(p, refusal)
		fmt.Fprintf(&s.log, "remedy: %s\n", chosen.text)
		chosen.kind.apply(chosen)
		if strings.Contains(chosen.text, "give new names to store") {
			s.replaceStore(&p.branches[viewBranch])
			chosen.declare()
		}
		if chosen.kind.plans {
			s.follow(p, s.planRefusal)
			known = nil
		}
		refusal = try(*p)
		outcome := "alone: "
		for _, cause := range causesOf(refusal) {
			require.NotEqual(s.t, chosen.cause, cause, "the remedy has no effect: %s", chosen.text)
			if !slices.Contains(known, cause) {
				require.Contains(s.t, chosen.further, "also resolve this: "+cause, "the remedy %q has led to another refusal", chosen.text)
				outcome = "with the steps below it: "
			}
		}
		s.remedies[outcome+chosen.kind.phrase]++
	}
}

func (s *sequence) planRefusal(p program) string {
	s.dropState = p.dropState
	defer func() { s.dropState = nil }()
	report, err := changeplan.Compare(s.t.Context(), s.job(p.release()), "")
	require.NoError(s.t, err)
	fmt.Fprintf(&s.log, "plan: %+v: %v\n", p, report.Err())
	return strings.Join(report.Problems, "\n")
}

// chooseRemedy returns a remedy of any problem of a refusal. It fails if one is unknown, or if none of a problem applies.
func (s *sequence) chooseRemedy(p *program, refusal string) printedRemedy {
	var all []printedRemedy
	for _, problem := range remedy.Lines(refusal) {
		_, advice, found := strings.Cut(problem, "; ")
		if !found && p.rollback != "" { // its causes share one list
			continue
		}
		r := printedRemedy{sequence: s, cause: causeOf(problem), p: p, b: p.branchOf(generatedName.FindString(problem))}
		before := len(all)
		if first, other, ok := strings.Cut(advice, "; or, "); ok && !strings.Contains(first, "\n") {
			advice = first + "\n  - " + other
		}
		for choice := range strings.SplitSeq(strings.TrimPrefix(advice, "do one of these:\n"), "\n  - ") {
			r.text, r.further, _ = strings.Cut(choice, "\n")
			i := slices.IndexFunc(remedyKinds, func(k *remedyKind) bool { return strings.Contains(r.text, k.phrase) })
			require.GreaterOrEqual(s.t, i, 0, "unknown remedy %q in: %s", r.text, problem)
			r.kind = remedyKinds[i]
			if r.kind.holds == nil || r.kind.holds(r) {
				all = append(all, r)
			}
		}
		require.Greater(s.t, len(all), before, "no remedy applies: %s", problem)
	}
	return all[s.rng.IntN(len(all))]
}

func (p *program) branchOf(name string) *branch {
	for kind, b := range p.branches {
		if name != "" && slices.Contains([]string{b.store, b.alias, b.formerly, b.copy, b.sink}, name) {
			return &p.branches[kind]
		}
	}
	return nil
}

func (r printedRemedy) field() int { return int(number(printedField.FindStringSubmatch(r.cause)[1])) }

// replace gives a store a new name, and removes the declarations that have the old one.
func (r printedRemedy) replace() {
	r.p.calls = regexp.MustCompile(`top\.\w+\("`+generatedName.FindString(r.cause)+`".*?\) `).ReplaceAllString(r.p.calls, "")
	switch {
	case r.b == nil:
		r.p.streamed = r.newName()
	case r.b.copy == generatedName.FindString(r.cause):
		r.b.copy = r.newName()
	default:
		r.replaceStore(r.b)
	}
}

func (r printedRemedy) declareRename() {
	r.p.revisions[r.b.formerly] = r.p.revisions[r.b.store]
	r.b.store, r.b.alias, r.b.formerly = r.b.formerly, r.b.store, ""
}

func (r printedRemedy) erase() {
	var o restore.Options
	for _, flag := range printedDrop.FindAllStringSubmatch(r.text, -1) {
		o.Drop = append(o.Drop, flag[1])
	}
	r.restoreAndStart(r.oracle.running.release(), o)
	r.settle()
}

func (r printedRemedy) setDropState() {
	r.p.dropState = slices.Concat(r.p.dropState, strings.Split(printedDropState.FindStringSubmatch(r.text)[1], ","))
}

// declare adds the declarations and options that the remedy prints.
func (r printedRemedy) declare() {
	p := r.p
	p.corrects = p.corrects && p.revisions[p.branches[totalBranch].store] > 0 // a new call has only the printed options
	if strings.Contains(r.text, "stream.RepeatCalls()") {
		p.options = append(slices.Clip(p.options), stream.RepeatCalls())
	}
	if strings.Contains(r.text, `stream.CurrentRows("new")`) {
		p.options = append(slices.Clip(p.options), stream.CurrentRows("new"))
	}
	p.currentRows = p.currentRows || strings.Contains(r.text, `stream.CurrentRows("`+p.table())
	if strings.Contains(r.text, "stream.Since") || strings.Contains(r.text, "top.Backfill") {
		p.since = sinceIn(r.text)
	}
	for _, sink := range printedSink.FindAllStringSubmatch(r.text, -1) {
		if b := p.branchOf(sink[1]); b != nil {
			b.sink = r.newTopic()
		}
	}
	for _, call := range printedCall.FindAllStringSubmatch(r.text, -1) {
		store := call[2]
		if b := p.branchOf(store); b != nil && b.alias == store {
			store = b.store
		}
		if call[1] == "Backfill" {
			p.revisions[store] = int(number(call[4]))
		} else {
			p.calls += call[0] + ") "
		}
	}
}
