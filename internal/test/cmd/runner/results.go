package main

import (
	"regexp"
	"slices"
	"strings"
)

// frame starts each status line under -test.v=test2json, which distinguishes it from a test's own output.
const frame = "\x16"

var statusPattern = regexp.MustCompile(`^\s*(?:===|---) ([A-Z]+):? +(\S*)`)

// results maps each test and subtest to its last status, such as RUN, PASS, FAIL or SKIP.
type results map[string]string

func parseResults(output string) results {
	r := results{}
	for _, section := range strings.Split(output, frame)[1:] {
		if m := statusPattern.FindStringSubmatch(section); m != nil && m[1] != "NAME" {
			r[m[2]] = m[1]
		}
	}
	return r
}

// unreported returns the job's tests that have no final status.
func (r results) unreported(j *job) []string {
	return slices.DeleteFunc(slices.Clone(j.tests), func(name string) bool {
		return r[name] == "PASS" || r[name] == "FAIL" || r[name] == "SKIP"
	})
}

// uncovered returns the skipped tests and subtests that no later tier runs.
func (r results) uncovered(j *job) (names []string) {
	for name, status := range r {
		if top, _, _ := strings.Cut(name, "/"); status == "SKIP" && !slices.Contains(j.maySkip, top) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// excerpt returns the output of the tests that failed, did not finish or are uncovered, and the end of the output, where a
// panic would be.
func (r results) excerpt(j *job, output string) string {
	var out strings.Builder
	sections, uncovered := strings.Split(output, frame), r.uncovered(j)
	for i, section := range sections {
		m := statusPattern.FindStringSubmatch(section)
		if m != nil && i < len(sections)-1 {
			fine := r[m[2]] == "PASS" || r[m[2]] == "SKIP" && !slices.Contains(uncovered, m[2])
			if fine || strings.HasPrefix(section, "===") && strings.Count(section, "\n") == 1 {
				continue
			}
		}
		out.WriteString(section)
	}
	return readable(out.String())
}

// firstErrors shortens an excerpt for the summary at the end of a run, which is all that some CI systems keep. It omits the logs of
// applications, and the lines after the first few.
func firstErrors(excerpt string) string {
	const maxLines = 30
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(excerpt)), func(line string) bool {
		return strings.HasPrefix(line, "===") || strings.Contains(line, " level=")
	})
	return strings.Join(lines[:min(len(lines), maxLines)], "")
}

// readable removes the control characters with which package testing frames status lines and errors.
var readable = strings.NewReplacer(frame, "", "\x0e", "", "\x0f", "").Replace
