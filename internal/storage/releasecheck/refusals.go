package releasecheck

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
)

// The checks collect remedy.Problem values, and a plan then edits their remedies. The texts are rendered from them after each edit.

// refuse adds a problem, and returns it so that the caller can add remedies at once.
func (c *Change) refuse(format string, args ...any) *remedy.Problem {
	c.Refusals = append(c.Refusals, remedy.Problem{Subject: c.Name, Cause: fmt.Sprintf(format, args...)})
	return &c.Refusals[len(c.Refusals)-1]
}

// refuse is Change.refuse for a problem that belongs to no internal topic.
func (c *comparer) refuse(format string, args ...any) *remedy.Problem {
	c.Refusals = append(c.Refusals, remedy.Problem{Cause: fmt.Sprintf(format, args...), Language: c.language})
	return &c.Refusals[len(c.Refusals)-1]
}

// Refuse adds a reason for Refused that Compare cannot see. It is rendered in the language of the job.
func (c *Comparison) Refuse(p remedy.Problem) {
	p.Language = c.language
	c.Verdict, c.Refusals = Refused, append(c.Refusals, p)
	c.render()
}

// editProblems passes each problem to edit, with a list of remedies that no other one shares.
func (c *Comparison) editProblems(edit func(*remedy.Problem)) {
	lists := [][]remedy.Problem{c.Refusals}
	for _, change := range c.Changes {
		lists = append(lists, change.Refusals)
	}
	for _, list := range lists {
		for i := range list {
			list[i].Remedies = slices.Clone(list[i].Remedies)
			edit(&list[i])
		}
	}
	c.render()
}

// editRemedy edits a remedy in all problems that have it.
func (c *Comparison) editRemedy(which remedy.Remedy, edit func(*remedy.Remedy)) {
	c.editProblems(func(p *remedy.Problem) {
		if i := slices.IndexFunc(p.Remedies, which.Matches); i >= 0 {
			edit(&p.Remedies[i])
		}
	})
}

// Prefer puts remedies before the others of some problems.
func (c *Comparison) Prefer(matches func(remedy.Problem) bool, remedies []remedy.Remedy) {
	c.editProblems(func(p *remedy.Problem) {
		if matches(*p) {
			p.Remedies = slices.Concat(remedies, p.Remedies)
		}
	})
}

// withdraw removes some remedies from the problems that have others.
func (c *Comparison) withdraw(matches func(remedy.Remedy) bool) {
	c.editProblems(func(p *remedy.Problem) {
		if others := slices.DeleteFunc(slices.Clone(p.Remedies), matches); len(others) > 0 {
			p.Remedies = others
		}
	})
}

// render sets the texts of the problems.
func (c *Comparison) render() {
	c.Problems, c.Notes = textsOf(c.Refusals), textsOf(c.Cautions)
	for i, change := range c.Changes {
		c.Changes[i].Problems = textsOf(change.Refusals)
	}
}

func textsOf(problems []remedy.Problem) (texts []string) {
	for _, p := range problems {
		texts = append(texts, p.Error())
	}
	return texts
}

// distinct removes the elements that equal an earlier one. The stores of one operator or statement often have the same problem.
func distinct[T any](list []T) (kept []T) {
	for _, v := range list {
		if !slices.ContainsFunc(kept, func(earlier T) bool { return reflect.DeepEqual(earlier, v) }) {
			kept = append(kept, v)
		}
	}
	return kept
}
