package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// differences are the ways in which the tests of a release do not apply to the working tree. Their file has two kinds of entries, and
// the indented lines below an entry give its reason:
//
//	fails DIRECTORY TEST[/SUBTEST]
//		The wrong result that the test expects.
//	replaced FILE
//		The internal names that the file uses. The working tree's file, or none, takes its place.
type differences struct {
	tests map[string][]string // by directory
	files []string
}

func differencesFile(release string) string { return "internal/test/differences/" + release + ".txt" }

// readDifferences returns none if the release has no file.
func readDifferences(release string) (differences, error) {
	d, name := differences{tests: map[string][]string{}}, differencesFile(release)
	text, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d, err
	}
	isReason := func(line string) bool { return strings.TrimSpace(line) != "" && (line[0] == ' ' || line[0] == '\t') }
	lines := strings.Split(string(text)+"\n", "\n")
	for i, line := range lines {
		switch words := strings.Fields(line); {
		case len(words) == 0 || line[0] == '#' || isReason(line):
		case !isReason(lines[i+1]):
			return d, fmt.Errorf("%s:%d: the entry has no reason; add an indented line below it", name, i+1)
		case words[0] == "fails" && len(words) == 3:
			d.tests[words[1]] = append(d.tests[words[1]], words[2])
		case words[0] == "replaced" && len(words) == 2:
			d.files = append(d.files, words[1])
		default:
			return d, fmt.Errorf(`%s:%d: an entry must be "fails DIRECTORY TEST" or "replaced FILE"`, name, i+1)
		}
	}
	return d, nil
}

// assign sets the tests that must fail in each job.
func (d differences) assign(jobs []*job) error {
	for dir, tests := range d.tests {
		i := slices.IndexFunc(jobs, func(j *job) bool { return j.pkg.dir == dir })
		if i < 0 {
			return fmt.Errorf("the release has no tests in %s; correct or remove the differences that name it", dir)
		}
		jobs[i].mustFail = tests
	}
	return nil
}

// verifyFailures returns an error unless exactly the expected tests have failed. A test fails with its subtests, so both count as
// expected.
func (r results) verifyFailures(expected []string) (err error) {
	for _, name := range expected {
		if r[name] != "FAIL" {
			err = errors.Join(err, fmt.Errorf("%s is listed as a difference, but did not fail; remove the entry", name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r)) {
		isRelated := func(listed string) bool {
			return strings.HasPrefix(name+"/", listed+"/") || strings.HasPrefix(listed, name+"/")
		}
		if r[name] == "FAIL" && !slices.ContainsFunc(expected, isRelated) {
			err = errors.Join(err, fmt.Errorf("%s failed", name))
		}
	}
	return err
}
