package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/semver"
)

// commands lists the programs that users install.
var commands = []string{rootModule + "/cmd/streamrun", rootModule + "/postgres/cmd/weir-relay", rootModule + "/streamsql/cmd/weir-sql"}

// check verifies that users could install the checkout's HEAD. It ignores uncommitted changes.
func check(ctx context.Context, checkout, mainRevision string, out io.Writer) (err error) {
	h, err := newLocalHost(ctx, checkout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	// Dependencies are verified against the committed go.sum files, and the checksum database may be unreachable.
	h.env = append(h.env, "GOSUMDB=off")
	if mainRevision, err = h.findBranch(ctx, mainRevision); err != nil {
		return err
	}
	w, err := readWorkspace(h.clone())
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "checking commit %.12s, without uncommitted changes\n", h.head)
	var outdated, diverged []error
	for _, m := range w.nested {
		outdated = append(outdated, h.verifyModule(ctx, w, m, mainRevision))
		diverged = append(diverged, verifySharedDependencies(w, m))
	}
	if err := errors.Join(outdated...); err != nil {
		diverged = append(diverged, fmt.Errorf("%w\nRun make module-versions, and commit the result", err))
	}
	if err := errors.Join(diverged...); err != nil {
		return err
	}
	for _, m := range w.nested {
		if err := h.get(ctx, m.file.Module.Mod.Path); err != nil {
			return err
		}
		fmt.Fprintf(out, "ok  go get %s\n", m.file.Module.Mod.Path)
	}
	for _, pkg := range commands {
		if err := h.install(ctx, pkg); err != nil {
			return err
		}
		fmt.Fprintf(out, "ok  go install %s@latest\n", pkg)
	}
	return nil
}

// findBranch returns revision, or its remote-tracking branch in a clone that has no such local branch.
func (h *localHost) findBranch(ctx context.Context, revision string) (string, error) {
	for _, name := range []string{revision, "origin/" + revision} {
		if _, err := h.git(ctx, "rev-parse", "--verify", "--end-of-options", name+"^{commit}"); err == nil {
			return name, nil
		}
	}
	return "", fmt.Errorf("this clone has no revision %s; name the main branch with make check-install MAIN=revision", revision)
}

// verifyModule checks what update maintains: the required versions, the replace directives and go.sum.
func (h *localHost) verifyModule(ctx context.Context, w *workspace, m nestedModule, mainRevision string) error {
	if err := h.verifyRequirements(ctx, w, m, mainRevision); err != nil {
		return err
	}
	if _, err := h.goIn(ctx, filepath.Join(w.dir, m.dir), "mod", "tidy", "-diff"); err != nil {
		return fmt.Errorf("go.mod or go.sum of %s is out of date: %w", m.dir, err)
	}
	return nil
}

// verifyReplacements checks that go.work replaces the required version of a module, and that go.mod replaces nothing.
func verifyReplacements(w *workspace, m nestedModule, module string) error {
	if len(m.file.Replace) > 0 {
		return fmt.Errorf("%s/go.mod has a replace directive, which go install rejects", m.dir)
	}
	version := requiredVersion(m.file, module)
	if !slices.ContainsFunc(w.work.Replace, func(r *modfile.Replace) bool { return r.Old.Path == module && r.Old.Version == version }) {
		return fmt.Errorf("go.work does not replace %s %s, so builds in a checkout would download it", module, version)
	}
	return nil
}

// verifySharedDependencies checks that m does not raise a dependency of the root module. The workspace would then test the
// root module with a version that its users do not get.
func verifySharedDependencies(w *workspace, m nestedModule) error {
	var errs []error
	for _, r := range m.file.Require {
		if version := requiredVersion(w.root, r.Mod.Path); version != "" && semver.Compare(r.Mod.Version, version) > 0 {
			errs = append(errs, fmt.Errorf("%s/go.mod requires %s, but the root module requires %s; run go get %s in the root module",
				m.dir, r.Mod, version, r.Mod))
		}
	}
	return errors.Join(errs...)
}

// get adds a module to a new program with go get, and compiles its packages.
func (h *localHost) get(ctx context.Context, module string) error {
	dir := filepath.Join(h.temp, "uses-"+path.Base(module))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "user.go"), fmt.Appendf(nil, "package user\n\nimport _ %q\n", module), 0o644); err != nil {
		return err
	}
	for _, args := range [][]string{{"mod", "init", "user"}, {"get", module}, {"build", "."}} {
		if _, err := h.goIn(ctx, dir, args...); err != nil {
			return err
		}
	}
	return nil
}

// install installs a command with go install, and checks that it was built from HEAD, unless @latest selects a tag.
func (h *localHost) install(ctx context.Context, pkg string) error {
	if _, err := h.goIn(ctx, h.temp, "install", "-ldflags=-s -w", pkg+"@latest"); err != nil {
		return err
	}
	binary := filepath.Join(h.bin(), path.Base(pkg))
	info, err := h.goIn(ctx, h.temp, "version", "-m", binary)
	if err != nil {
		return err
	}
	if tag, _ := h.git(ctx, "describe", "--tags", "--abbrev=0"); tag == "" && !strings.Contains(info, h.head[:12]) {
		return fmt.Errorf("go install %s@latest did not build commit %.12s:\n%s", pkg, h.head, info)
	}
	return nil
}
