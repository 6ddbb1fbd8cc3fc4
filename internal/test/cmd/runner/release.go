package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// runRelease runs the tests that a release has for the public API and the commands, against the working tree's code.
func (r *runner) runRelease(ctx context.Context, dirs []string) (err error) {
	expected, err := readDifferences(r.release)
	if err != nil {
		return err
	}
	checkout, err := os.Getwd()
	if err != nil {
		return err
	}
	tree := filepath.Join(checkout, buildDir, "release")
	if err := combine(ctx, tree, r.release, expected.files); err != nil {
		return err
	}
	if err := os.Chdir(tree); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Chdir(checkout)) }()
	s, err := scan()
	if err != nil {
		return err
	}
	jobs := s.planRelease()
	if err := expected.assign(jobs); err != nil {
		return err
	}
	if len(dirs) == 0 {
		jobs = slices.DeleteFunc(jobs, func(j *job) bool { return !j.pkg.testsPublicBehavior() })
	}
	if err := r.runSelected(ctx, jobs, dirs); err != nil {
		return fmt.Errorf("%w\nRestore the behavior of release %s. If that was a wrong result, or a test used internal names, say so in %s",
			err, r.release, differencesFile(r.release))
	}
	return nil
}

// planRelease returns one job with all tests for each package.
func (s *source) planRelease() (jobs []*job) {
	sharing := s.reaching(symbolOf(kafkatest.Shared))
	for _, p := range s.largestFirst() {
		j := &job{pkg: p}
		for _, t := range p.tests {
			if t.buildsPlain {
				j.tests = append(j.tests, t.name)
				j.sharesKafka = j.sharesKafka || sharing[symbol{p.importPath, t.name}]
			}
		}
		if len(j.tests) > 0 {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// testsPublicBehavior reports whether users can import the package, or its tests are those of a command.
func (p *pkg) testsPublicBehavior() bool {
	dir := "/" + p.dir + "/"
	if strings.HasPrefix(dir, "/cmd/") || strings.HasSuffix(dir, "/test/commands/") {
		return true
	}
	return !strings.Contains(dir, "/internal/") && !strings.Contains(dir, "/benchmarks/")
}

// isTestCode reports whether a file is a test, or the data or support code of tests.
func isTestCode(name string) bool {
	dir := "/" + path.Dir(name) + "/"
	return strings.HasSuffix(name, "_test.go") || strings.Contains(dir, "/testdata/") || strings.Contains(dir, "/internal/test/")
}

// combine writes a tree with the test code of a release. All other files, and the test code in replaced, are as in the working tree. The
// result is a clone, because some tests build earlier releases.
func combine(ctx context.Context, tree, release string, replaced []string) error {
	if err := os.RemoveAll(tree); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"clone", "--quiet", "--shared", "--no-checkout", ".", tree},
		{"-C", tree, "checkout", "--quiet", "--detach", release},
	} {
		if out, err := exec.CommandContext(ctx, "git", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("cannot read release %s; in a shallow clone, run git fetch --unshallow: %w\n%s", release, err, out)
		}
	}
	// The files of the working tree, and those that were deleted since the release.
	names, err := exec.CommandContext(ctx, "git", "ls-files", "-z", "-co", "--exclude-standard", "--with-tree="+release).Output()
	if err != nil {
		return fmt.Errorf("list the working tree: %w", err)
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		if !isTestCode(name) || slices.Contains(replaced, name) {
			if err := mirror(name, filepath.Join(tree, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// mirror copies a file, or removes the target if the file does not exist.
func mirror(name, target string) error {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return os.RemoveAll(target)
	} else if err != nil {
		return err
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(filepath.Dir(target), 0o755), os.WriteFile(target, data, info.Mode()))
}
