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

// A printedRemedy is one alternative in the refusal of a generated release, or a part of it.
type printedRemedy struct {
	*sequence
	remedy.Remedy
	problem remedy.Problem
	p       *program
	b       *branch // of the problem's subject, or nil
}

// holds reports whether the condition that the remedy states is true.
func (r printedRemedy) holds() bool {
	switch r.Kind {
	case remedy.Rename:
		return r.b != nil && r.b.on && r.b.formerly == r.problem.Subject
	case remedy.RenameUnknown: // the table is always named after its topic
		return false
	case remedy.RestoreSavepoint: // a backfill has a new factor, with which no earlier state was computed; see service.spoilTotal
		return false
	case remedy.KeepEncodedName:
		return r.b.field != 0
	case remedy.NewEncodedName:
		return r.fields+1 < len(totalTypes)
	case remedy.BeginEarlier:
		return !r.expired
	}
	return true
}

// apply does what a user does who reads the remedy.
func (r printedRemedy) apply() {
	if r.Kind == remedy.Drop && r.rng.IntN(2) == 0 {
		r.Remedy = remedy.SetDropState.With(r.Args[1])
	}
	for _, part := range partsOf(r.Remedy) {
		r.Remedy = part
		edit, isKnown := edits[r.Kind]
		require.True(r.t, isKnown, "unknown remedy in: %v", r.problem)
		if edit != nil {
			edit(r)
		}
	}
}

// edits is nil for a kind that only consists of others.
var edits = map[*remedy.Kind]func(printedRemedy){
	remedy.Declare: nil, remedy.Backfill: nil, remedy.Drop: nil, remedy.DropHistory: nil, remedy.CurrentRows: nil, remedy.Sequence: nil,

	remedy.ReplayOutputs:     func(r printedRemedy) { r.p.replays = true },
	remedy.DeployAsNew:       func(r printedRemedy) { *r.p = r.successor(*r.p) },
	remedy.Revert:            printedRemedy.revert,
	remedy.RevertOrRename:    printedRemedy.revert,
	remedy.RemoveBackfill:    func(r printedRemedy) { clear(r.p.revisions) },
	remedy.NewName:           printedRemedy.replace,
	remedy.NewViewNames:      func(r printedRemedy) { r.replaceStore(&r.p.branches[viewBranch]) },
	remedy.DeriveFromCopy:    func(r printedRemedy) { r.b.copy = r.newName() },
	remedy.NewRepartition:    func(r printedRemedy) { r.b.groups = r.newName() },
	remedy.UseToTable:        func(r printedRemedy) { r.p.streamed = r.newName() },
	remedy.Rename:            printedRemedy.declareRename,
	remedy.KeepEncodedName:   func(r printedRemedy) { r.b.field, r.p.migrates = r.field(), 0 },
	remedy.NewEncodedName:    func(r printedRemedy) { r.b.field = r.fields + 1 },
	remedy.Migrate:           func(r printedRemedy) { r.p.migrates = r.field() },
	remedy.Erase:             printedRemedy.erase,
	remedy.NewSink:           func(r printedRemedy) { r.b.sink = r.newTopic() },
	remedy.AddSinkLater:      func(r printedRemedy) { r.b.sink, r.b.laterSink = r.newTopic(), r.b.sink },
	remedy.SetDropState:      func(r printedRemedy) { r.p.dropState = slices.Concat(r.p.dropState, strings.Split(r.name(), ",")) },
	remedy.BeginEarlier:      func(r printedRemedy) { r.p.since = time.Time{} },
	remedy.Since:             func(r printedRemedy) { r.p.since = time.UnixMilli(r.Args[0].(int64)) },
	remedy.RepeatCalls:       func(r printedRemedy) { r.p.options = append(slices.Clip(r.p.options), stream.RepeatCalls()) },
	remedy.BackfillCall:      func(r printedRemedy) { r.backfill(time.Time{}) },
	remedy.BackfillSinceCall: func(r printedRemedy) { r.backfill(time.UnixMilli(r.Args[2].(int64))) },
	remedy.DroppedCall:       printedRemedy.declare,
	remedy.DroppedFieldCall:  printedRemedy.declare,
	remedy.DroppedBeforeCall: printedRemedy.declare,

	remedy.StartEmpty: func(r printedRemedy) {
		r.Remedy = remedy.DroppedCall.With(r.b.store)
		r.replace()
		r.declare()
	},
	remedy.ClearSink: func(r printedRemedy) {
		r.deleteRecords(r.b.sink)
		delete(r.oracle.rows, r.b.sink)
		delete(r.oracle.records, r.b.sink)
	},
	remedy.EmptyTopic: func(r printedRemedy) {
		if b := r.p.branchOf(r.name()); b != nil {
			b.sink = r.newTopic()
		}
	},
	remedy.CurrentRowsOption: func(r printedRemedy) {
		if r.name() == r.p.table() {
			r.p.currentRows = true
		} else {
			r.p.options = append(slices.Clip(r.p.options), stream.CurrentRows(r.name()))
		}
	},
}

var (
	printedField = regexp.MustCompile(`Bonus(\d)`)
	listedStores = regexp.MustCompile(`part of store .*`) // consent for one shortens the list
)

func causeOf(p remedy.Problem) string { return listedStores.ReplaceAllString(p.Cause, "") }

// foreseen returns the causes that are printed below a remedy.
func foreseen(r remedy.Remedy) (causes []string) {
	for _, c := range r.Further {
		causes = append(causes, causeOf(c.Problem))
		for _, next := range c.Problem.Remedies {
			causes = append(causes, foreseen(next)...)
		}
	}
	return causes
}

// follow applies one remedy of each refusal at random, until try accepts the release. No remedy may lead to a problem that was not printed.
func (s *sequence) follow(p *program, try func(program) []remedy.Problem) {
	refusal := try(*p)
	for attempts := 0; len(refusal) > 0; attempts++ {
		require.Less(s.t, attempts, 50, "the remedies lead in a circle")
		known, chosen := refusal, s.chooseRemedy(p, refusal)
		text := chosen.In(remedy.Go)
		fmt.Fprintf(&s.log, "remedy: %s\n", text)
		chosen.apply()
		if chosen.Kind == remedy.DeployAsNew {
			s.follow(p, s.planRefusal)
			known = nil
		}
		refusal = try(*p)
		outcome := "alone: "
		for _, problem := range refusal {
			cause := causeOf(problem)
			require.NotEqual(s.t, causeOf(chosen.problem), cause, "the remedy has no effect: %s", text)
			if !slices.ContainsFunc(known, func(k remedy.Problem) bool { return causeOf(k) == cause }) {
				require.Contains(s.t, foreseen(chosen.Remedy), cause, "the remedy %q has led to another refusal", text)
				outcome = "with the steps below it: "
			}
		}
		s.remedies[outcome+chosen.Kind.String()]++
	}
}

func (s *sequence) planRefusal(p program) []remedy.Problem {
	s.dropState = p.dropState
	defer func() { s.dropState = nil }()
	report, err := changeplan.Compare(s.t.Context(), s.job(p.release()), "")
	require.NoError(s.t, err)
	fmt.Fprintf(&s.log, "plan: %+v: %v\n", p, report.Err())
	return report.Refusals
}

// chooseRemedy returns a remedy of any problem of a refusal. It fails if one is unknown, or if none of a problem applies.
func (s *sequence) chooseRemedy(p *program, refusal []remedy.Problem) printedRemedy {
	var all []printedRemedy
	for _, problem := range refusal {
		if len(problem.Remedies) == 0 && p.rollback != "" { // its causes share one list
			continue
		}
		before := len(all)
		for _, choice := range problem.Remedies {
			if r := (printedRemedy{s, choice, problem, p, p.branchOf(problem.Subject)}); r.holds() {
				_, isKnown := edits[r.Kind]
				require.True(s.t, isKnown, "unknown remedy in: %v", problem)
				all = append(all, r)
			}
		}
		require.Greater(s.t, len(all), before, "no remedy applies: %v", problem)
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

func (r printedRemedy) field() int {
	return int(number(printedField.FindStringSubmatch(r.problem.Cause)[1]))
}

// replace gives a store a new name, and removes the declarations that have the old one.
func (r printedRemedy) replace() {
	r.p.calls = regexp.MustCompile(`top\.\w+\("`+r.problem.Subject+`".*?\) `).ReplaceAllString(r.p.calls, "")
	switch {
	case r.b == nil:
		r.p.streamed = r.newName()
	case r.b.copy == r.problem.Subject:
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
	for _, flag := range printedDrop.FindAllStringSubmatch(r.Args[0].(string), -1) {
		o.Drop = append(o.Drop, flag[1])
	}
	r.restoreAndStart(r.oracle.running.release(), o)
	r.settle()
}

func (r printedRemedy) name() string { return r.Args[0].(string) }
func (r printedRemedy) revert()      { *r.p = r.successor(r.oracle.running) }
func (r printedRemedy) declare()     { r.p.calls += r.In(remedy.Go) + " " }

func (r printedRemedy) backfill(since time.Time) {
	p, store := r.p, r.name()
	p.corrects = p.corrects && p.revisions[p.branches[totalBranch].store] > 0 // a new call has only the printed options
	if b := p.branchOf(store); b != nil && b.alias == store {
		store = b.store
	}
	p.revisions[store], p.since = r.Args[1].(int), since
}

// partsOf returns a remedy, followed by those in its arguments and its steps.
func partsOf(r remedy.Remedy) []remedy.Remedy {
	var inner []remedy.Remedy
	for _, arg := range r.Args {
		switch arg := arg.(type) {
		case remedy.Remedy:
			inner = append(inner, arg)
		case remedy.All:
			inner = append(inner, arg...)
		}
	}
	parts := []remedy.Remedy{r}
	for _, part := range append(inner, r.Steps...) {
		parts = append(parts, partsOf(part)...)
	}
	return parts
}

// problemsOf returns the problems that an error wraps or joins.
func problemsOf(err error) (problems []remedy.Problem) {
	switch err := err.(type) {
	case remedy.Problem:
		return []remedy.Problem{err}
	case interface{ Unwrap() error }:
		return problemsOf(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, one := range err.Unwrap() {
			problems = append(problems, problemsOf(one)...)
		}
	}
	return problems
}
