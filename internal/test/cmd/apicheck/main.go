// Apicheck fails if the working tree changes the API of a published module incompatibly. It leaves out examples, benchmarks, and the
// names that were exported only for the engine; see promised.txt.
//
// Usage:
//
//	apicheck CHECKOUT RELEASE
//
// RELEASE is a git revision. The rules are those of golang.org/x/exp/apidiff. Its own command compiles both versions, which takes
// minutes, and cannot compare generic methods. This one type-checks only declarations.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const rootModule = "github.com/weirstream/weir"

var notForUsers = regexp.MustCompile(`/(internal|examples|benchmarks)(/|$)`)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: apicheck CHECKOUT RELEASE")
		os.Exit(2)
	}
	if err := check(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintf(os.Stderr, "FAIL\n%v\n", err)
		os.Exit(1)
	}
}

func check(checkout, release string) error {
	released, err := os.MkdirTemp("", "weir-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(released)
	archive := filepath.Join(released, "release.tar")
	if out, err := exec.Command("git", "-C", checkout, "archive", "--output", archive, release).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot read release %s; in a shallow clone, run git fetch --unshallow: %w\n%s", release, err, out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", released).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot unpack release %s: %w\n%s", release, err, out)
	}
	if err := compare(released, checkout); err != nil {
		return fmt.Errorf("comparison with release %s: %w", release, err)
	}
	return nil
}

// compare returns the incompatible changes between the workspaces in two directories as an error.
func compare(released, current string) error {
	before, err := loadAPI(released)
	if err != nil {
		return err
	}
	after, err := loadAPI(current)
	if err != nil {
		return err
	}
	var broken []string
	for _, change := range apidiff.ModuleChanges(before, after).Changes {
		if !change.Compatible && isPromised(change.Message) {
			broken = append(broken, change.Message)
		}
	}
	if len(broken) > 0 {
		return fmt.Errorf("incompatible changes; keep the released declarations, and add new ones beside them:\n%s", strings.Join(broken, "\n"))
	}
	fmt.Printf("ok  the API of %d released packages is compatible\n", len(before.Packages))
	return nil
}

// loadAPI type-checks the importable packages of all modules of the workspace in dir.
func loadAPI(dir string) (*apidiff.Module, error) {
	cfg := &packages.Config{Dir: dir, Mode: packages.NeedName, Env: append(os.Environ(), "GOWORK=")}
	all, err := packages.Load(cfg, "work")
	if err != nil {
		return nil, err
	}
	var public []string
	for _, p := range all {
		if p.Name != "main" && !notForUsers.MatchString(p.PkgPath) {
			public = append(public, p.PkgPath)
		}
	}
	if len(public) == 0 {
		return nil, fmt.Errorf("%s has no public packages; name the root of a checkout", dir)
	}
	cfg.Mode |= packages.NeedTypes | packages.NeedImports | packages.NeedDeps | packages.NeedSyntax
	cfg.ParseFile = parseDeclarations
	loaded, err := packages.Load(cfg, public...)
	if err != nil {
		return nil, err
	}
	for p := range packages.Postorder(loaded) {
		for _, e := range p.Errors {
			if !strings.HasSuffix(e.Msg, "and not used") { // an import that only a function body uses
				return nil, e
			}
		}
	}
	api := &apidiff.Module{Path: rootModule}
	for _, p := range loaded {
		declareGenericMethods(p.Types)
		api.Packages = append(api.Packages, p.Types)
	}
	return api, nil
}
