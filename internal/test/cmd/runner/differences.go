package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// differences are the ways in which the tests of a release do not apply to the working tree. Their file has two kinds of entries, and
// the indented lines below an entry give its reason:
//
//	fails DIRECTORY TEST[/SUBTEST] TEXT
//		The wrong result that the test expects. Its output must contain TEXT, which is usually the FILE:LINE of the assertion.
//	replaced FILE
//		The internal names that the file uses. The working tree's file, or none, takes its place.
type differences struct {
	tests map[string][]difference // by directory
	files []string
}

// A difference is a test that must fail, and a text that identifies the failure.
type difference struct{ test, text string }

func differencesFile(release string) string { return "internal/test/differences/" + release + ".txt" }

// readDifferences returns none if the release has no file.
func readDifferences(release string) (differences, error) {
	d, name := differences{tests: map[string][]difference{}}, differencesFile(release)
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
		case words[0] == "fails" && len(words) > 3:
			d.tests[words[1]] = append(d.tests[words[1]], difference{words[2], strings.Join(words[3:], " ")})
		case words[0] == "replaced" && len(words) == 2:
			d.files = append(d.files, words[1])
		default:
			return d, fmt.Errorf(`%s:%d: an entry must be "fails DIRECTORY TEST TEXT" or "replaced FILE"`, name, i+1)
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

// verifyFailures returns an error unless exactly the expected tests have failed in a binary's output, each with its text. An entry covers
// the subtests of its test, and a test may fail with its subtests.
func verifyFailures(output string, expected []difference) (err error) {
	r, logs := parseResults(output), parseLogs(output)
	for _, d := range expected {
		if r[d.test] != "FAIL" {
			err = errors.Join(err, fmt.Errorf("%s is listed as a difference, but did not fail; remove the entry", d.test))
		}
	}
	for _, name := range r.innermostFailures() {
		i := slices.IndexFunc(expected, func(d difference) bool { return strings.HasPrefix(name+"/", d.test+"/") })
		switch {
		case i < 0:
			err = errors.Join(err, fmt.Errorf("%s failed", name))
		case !strings.Contains(logs[name], expected[i].text):
			err = errors.Join(err, fmt.Errorf("%s failed for another reason than the listed one: its output lacks %q", name, expected[i].text))
		case strings.Contains(logs[name], failureLine): // it has run the other tests in a child process
			others := slices.Delete(slices.Clone(expected), i, i+1)
			if nested := verifyFailures(strings.ReplaceAll(logs[name], failureLine, frame+failureLine), others); nested != nil {
				err = errors.Join(err, fmt.Errorf("within %s: %w", name, nested))
			}
		}
	}
	return err
}
