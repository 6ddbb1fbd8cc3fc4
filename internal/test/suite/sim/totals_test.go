package sim

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// An outcome says which statements are true of a run that has passed.
type outcome map[string]bool

// print passes the outcome from a child process to its parent.
func (o outcome) print() {
	for statement, holds := range o {
		if holds {
			fmt.Println("outcome:", statement)
		}
	}
}

var outcomeLine = regexp.MustCompile(`(?m)^outcome: (.*)\n`)

// totals counts the runs of which each statement is true.
type totals map[string]int

// take counts the outcomes in the output of a child process, and returns the rest.
func (t totals) take(out string) string {
	for _, line := range outcomeLine.FindAllStringSubmatch(out, -1) {
		t[line[1]]++
	}
	return outcomeLine.ReplaceAllString(out, "")
}

func (t totals) String() string {
	var b strings.Builder
	for _, statement := range slices.Sorted(maps.Keys(t)) {
		fmt.Fprintf(&b, "%8d %s\n", t[statement], statement)
	}
	return b.String()
}
