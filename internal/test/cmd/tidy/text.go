package tidy

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// rootEntries are the files and directories that the root of the module may hold: it is the first thing a user sees.
var rootEntries = []string{
	".ci", ".github", ".gitignore", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "Makefile", "README.md", "SECURITY.md",
	"go.mod", "go.sum", "go.work",
	"aggregate", "benchmarks", "bridge", "checkpoint", "cmd", "docs", "event", "examples", "internal", "join", "postgres", "registry", "s3",
	"serde", "state", "stream", "streamsql", "streamtest", "watermark", "window",
}

// textRules apply to every line of every text file. The forbidden words are split so that this file passes.
var textRules = []struct {
	pattern    *regexp.Regexp
	rule, hint string
}{
	{regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X)\b`), "leftover", "do it now, or open an issue"},
	{regexp.MustCompile("(^|[\\s\"'`(=:])/(work|root|home|Users)/\\w"), "machine path", "remove the machine-specific absolute path"},
	{regexp.MustCompile(`^(<{7}|>{7}|={7})( |$)`), "merge conflict", "resolve it"},
}

const maxColumns = 140

var (
	hexWord = regexp.MustCompile(`(?:^|[^\w#%\\.-])([0-9a-f]{7,8})(?:$|[^\w-])`) // but no color, escape or part of a UUID
	notHash = regexp.MustCompile(`^([a-f]+|\d+(e\d+)?)$`)                        // a word or a number
)

// namesCommit reports whether a line has an abbreviated commit hash, such as 5542c78c.
func namesCommit(line string) bool {
	return slices.ContainsFunc(hexWord.FindAllStringSubmatch(line, -1), func(m []string) bool { return !notHash.MatchString(m[1]) })
}

// mayNameCommits reports whether a file is no source of the product, or is where its package reads older forms of stored data.
func mayNameCommits(file string) bool {
	return !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") || path.Base(file) == "upgrade.go" ||
		slices.ContainsFunc(harnesses, func(dir string) bool { return within(file, dir) }) ||
		slices.ContainsFunc(strings.Split(file, "/"), func(dir string) bool { return dir == "benchmarks" || dir == "testdata" })
}

// root checks that a path begins with something that belongs at the root.
func (c *checker) root(path string) {
	if !slices.Contains(rootEntries, top(path)) {
		c.findings = append(c.findings, Finding{path, 1, "root", "the root holds only " + strings.Join(rootEntries, " ")})
	}
}

func (c *checker) text(path, text string) {
	if path == "LICENSE" || path == "go.sum" || !utf8.ValidString(text) {
		return
	}
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimRight(line, "\r\n")
		for _, r := range textRules {
			if r.pattern.MatchString(line) {
				c.findings = append(c.findings, Finding{path, number, r.rule, r.hint})
			}
		}
		if !mayNameCommits(path) && namesCommit(line) {
			c.findings = append(c.findings, Finding{path, number, "commit", "describe the present; only upgrade.go knows earlier versions"})
		}
		if strings.HasSuffix(path, ".go") && utf8.RuneCountInString(line) > maxColumns {
			c.findings = append(c.findings, Finding{path, number, "long line", "break it before column 140"})
		}
	}
}
