// Package remedy describes problems and the ways to resolve them.
//
// A refusal is a Problem with a list of Remedy values. Code decides by their kinds and arguments, and renders them last, in the language
// of the job. An error that no code inspects, and that reads the same for Go and SQL, may format its advice with List.
package remedy

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// A Language is the one in which a job is written.
type Language uint8

// The languages.
const (
	Go Language = iota
	SQL
)

// IsSQL reports whether a location, such as "job.sql:12", is in a SQL file.
func IsSQL(where string) bool {
	return strings.HasSuffix(strings.ToLower(strings.TrimRight(where, ":0123456789")), ".sql")
}

// LanguageAt returns the language of the file at a location.
func LanguageAt(where string) Language {
	if IsSQL(where) {
		return SQL
	}
	return Go
}

// A Kind is an entry of the table in kinds.go. Kinds are compared by address.
type Kind struct {
	goText  string
	sqlText string // empty if it is the same, or if SQL cannot have the problem
}

// String identifies the kind in the output of tests.
func (k *Kind) String() string { return k.goText }

// With returns a remedy of this kind.
func (k *Kind) With(args ...any) Remedy { return Remedy{Kind: k, Args: args} }

// In returns the text of the kind in a language.
func (k *Kind) In(l Language, args ...any) string {
	format := k.goText
	if l == SQL && k.sqlText != "" {
		format = k.sqlText
	}
	if !strings.Contains(format, "%") { // only the other language needs the arguments
		return format
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if part, ok := arg.(interface{ In(Language) string }); ok {
			args[i] = part.In(l)
		}
	}
	return fmt.Sprintf(format, args...)
}

// A Remedy is one way to resolve a problem.
type Remedy struct {
	Kind *Kind
	Args []any // for the text of the kind; one may be a Remedy or All

	Purpose string        // tells it from the alternatives, as in "to keep the state" or "if it was renamed"; may be empty
	Steps   []Remedy      // must be applied along with it
	Further []Consequence // what the next attempt would be refused for
}

// A Consequence is a problem that shows once a remedy is applied.
type Consequence struct {
	Condition string // as in "if it is now totals"; may be empty
	Problem   Problem
}

// Otherf returns a remedy that no code inspects, and that reads the same in both languages.
func Otherf(format string, args ...any) Remedy { return Other.With(fmt.Sprintf(format, args...)) }

// For returns the remedy with a purpose.
func (r Remedy) For(purpose string) Remedy {
	r.Purpose = purpose
	return r
}

// Also returns the remedy with further steps.
func (r Remedy) Also(steps ...Remedy) Remedy {
	r.Steps = slices.Concat(r.Steps, steps)
	return r
}

// Matches reports whether two remedies have the same kind and arguments.
func (r Remedy) Matches(other Remedy) bool {
	return r.Kind == other.Kind && reflect.DeepEqual(r.Args, other.Args)
}

// In returns the text of the remedy in a language.
func (r Remedy) In(l Language) string {
	text := introduce(r.Purpose, r.Kind.In(l, r.Args...))
	if len(r.Steps) > 0 {
		text += "; also, " + strings.Join(texts(r.Steps, l), ", and ")
	}
	for _, c := range r.Further {
		text += nested + introduce(c.Condition, "also resolve this: "+strings.ReplaceAll(c.Problem.Error(), "\n", nested))
	}
	return text
}

// All is an argument that consists of several declarations or options.
type All []Remedy

// In joins their texts. SQL statements follow each other, so that they can be copied as they are.
func (all All) In(l Language) string {
	if l == SQL {
		return strings.Join(texts(all, l), " ")
	}
	return strings.Join(texts(all, l), " and ")
}

// A Problem is a reason to refuse a release.
type Problem struct {
	Subject  string   // the name of the store or topic that it concerns, if there is one
	Cause    string   // a whole sentence
	Remedies []Remedy // alternatives, with the most likely one first
	Language Language
}

// NewProblem returns a problem whose remedies no code inspects.
func NewProblem(cause string, remedies ...string) Problem {
	p := Problem{Cause: cause}
	for _, text := range remedies {
		p.Advise(Other.With(text))
	}
	return p
}

// ProblemOf returns the Problem that err is or embeds. Any other error becomes the cause as a whole, with whatever advice it gives.
func ProblemOf(err error) Problem {
	if e, ok := err.(interface{ problem() Problem }); ok {
		return e.problem()
	}
	return Problem{Cause: err.Error()}
}

func (p Problem) problem() Problem { return p }

// Advise adds alternatives.
func (p *Problem) Advise(remedies ...Remedy) { p.Remedies = slices.Concat(p.Remedies, remedies) }

// Error returns the cause and the remedies.
func (p Problem) Error() string {
	if len(p.Remedies) == 0 {
		return p.Cause
	}
	return p.Cause + "; " + p.Advice()
}

// Advice returns the text of the remedies, or "" if there are none.
func (p Problem) Advice() string {
	list := texts(p.Remedies, p.Language)
	if len(list) > 1 {
		return Choice(list[0], list[1:]...)
	}
	return strings.Join(list, "")
}

func texts(remedies []Remedy, l Language) (list []string) {
	for _, r := range remedies {
		list = append(list, r.In(l))
	}
	return list
}

func introduce(clause, text string) string {
	if clause == "" {
		return text
	}
	return clause + ", " + text
}
