package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// verdict is the outcome for a view. That of a file is the highest of its views.
type verdict int

const (
	unchecked verdict = iota // accepted, but the file expects no rows of it
	passed
	deviates // equal to PostgreSQL, but not to the file
	notRun   // accepted, but its input or expected rows cannot be reproduced
	outside  // rejected by the compiler
	failed
)

var verdictNames = [...]string{"unchecked", "passed", "as-postgres", "not-run", "outside", "FAILED"}

type report struct {
	files, views [len(verdictNames)]int
	rows         int
	rejections   map[string]int
}

var position = regexp.MustCompile(`rejected: job.sql:\d+:\d+: `)

func (r *report) add(file string, views []*relation) {
	highest := unchecked
	for _, v := range views {
		reason := position.ReplaceAllString(v.reason, "")
		fmt.Printf("%-11s %s %s %s\n", verdictNames[v.verdict], file, v.name, reason)
		highest = max(highest, v.verdict)
		r.views[v.verdict]++
		r.rows += v.matched
		if v.verdict == outside {
			r.rejections[reason]++
		}
	}
	r.files[highest]++
}

func (r *report) finish(suite string) error {
	fmt.Printf("\n%s: %d expected rows matched\n", suite, r.rows)
	for v, name := range verdictNames {
		fmt.Printf("  %-11s %4d files %4d views\n", name, r.files[v], r.views[v])
	}
	reasons := slices.SortedFunc(maps.Keys(r.rejections), func(a, b string) int {
		return cmp.Or(r.rejections[b]-r.rejections[a], cmp.Compare(a, b))
	})
	for _, reason := range reasons[:min(len(reasons), 15)] {
		fmt.Printf("  %4d %s\n", r.rejections[reason], reason)
	}
	if r.views[failed] > 0 || r.views[passed] == 0 {
		return fmt.Errorf("%s: %d views failed and %d passed", suite, r.views[failed], r.views[passed])
	}
	return nil
}
