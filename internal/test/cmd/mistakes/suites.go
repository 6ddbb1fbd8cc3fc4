package main

import (
	"embed"
	"fmt"
	"regexp"
	"strings"
)

//go:embed *.txt
var patchFiles embed.FS

// A suite is a set of mistakes, and the tests that must find them.
type suite struct {
	patches string // name of the patch file
	// test returns the test that must find a mistake.
	test func(mistake string) test
	// detection matches the output of a test that has found a mistake, and did not merely fail. Its submatches are printed.
	detection *regexp.Regexp
	// seeded is set for the simulator's tests. They take a range of seeds, and would need all of them to pass without a mistake.
	seeded bool
	tier   string // see package tier; "integration" if empty
}

// A test is a package's directory, and a pattern for -test.run.
type test struct{ dir, run string }

func always(dir, run string) func(string) test { return func(string) test { return test{dir, run} } }

const (
	sim      = "internal/test/suite/sim"
	restores = "internal/test/suite/restores"
)

// failedSeed also matches a crash or a deadlock.
var failedSeed = regexp.MustCompile(`: (seed \d+): exit status(?s:.*?\s(?:wrong: |panic: |fatal error: )([^\n]{0,200}))?`)

// suites holds the suites by the flag that selects them. The simulator's has none.
var suites = map[string]suite{
	"":          {patches: "mistakes.txt", test: always(sim, "^TestSeeds$"), detection: failedSeed, seeded: true},
	"generated": {patches: "generated.txt", test: always(sim, "^TestGenerated$"), detection: failedSeed, seeded: true},
	"stamps":    {patches: "stamps.txt", test: always(sim, "^TestDeployments$"), detection: failedSeed, seeded: true},
	"matrix": {
		patches: "matrix.txt", test: always("internal/test/suite/faultmatrix", "MatrixEmbedded|GrowthEmbedded"), tier: "quick",
		detection: regexp.MustCompile(`(?ms)^ +--- FAIL: (\S+).*?\n *(?:wrong|panic): ([^\n]{0,200})`),
	},
	"restore": {
		patches: "restore.txt", test: func(mistake string) test { return restoreTests[mistake] }, tier: "quick",
		detection: regexp.MustCompile(`(?ms)^--- FAIL: (\S+).*?\n\s+Error:\s+([^\n]*)(?:\n\s+([^\n]{0,200}))?`),
	},
	"checkout": {
		patches: "checkout.txt", test: always("postgres/internal/test/checkout", ""), tier: "integration",
		detection: regexp.MustCompile(`(\d+ of \d+ orders are wrong: .*)`),
	},
	"sagas": {
		patches: "sagas.txt", test: always("postgres/internal/test/trips", ""), tier: "integration",
		detection: regexp.MustCompile(`wrong: (trip-.*)`),
	},
}

// restoreTests names the test that each mistake of restore.txt must fail.
var restoreTests = map[string]test{
	"no-recreate":       {restores, "^TestRunbooksEmbedded$/^rollback$"},
	"closed-rows":       {restores, "^TestRunbooksEmbedded$/^merge$"},
	"fired-maximum":     {restores, "^TestRunbooksEmbedded$/^merge$"},
	"no-mark":           {restores, "^TestInstanceCannotStartDuringRestore$"},
	"no-second-reading": {"internal/job/savepoint/take", "^TestTakeRejectsCutIfJobCommitsAfterFirstReading$"},
}

func (s suite) mistakes() ([]mistake, error) {
	text, err := patchFiles.ReadFile(s.patches)
	if err != nil {
		return nil, err
	}
	all, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s:%w", s.patches, err)
	}
	return all, nil
}

// evidence returns what shows that a failed test has found its mistake, or "" if it failed for another reason.
func (s suite) evidence(output string) string {
	match := s.detection.FindStringSubmatch(output)
	if match == nil {
		return ""
	}
	return strings.TrimSpace(strings.Join(match[1:], " "))
}
