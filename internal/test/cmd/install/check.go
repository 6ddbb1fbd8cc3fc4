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

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/semver"
)

// commands lists the programs that users install.
var commands = []string{rootModule + "/cmd/streamrun", rootModule + "/postgres/cmd/weir-relay", rootModule + "/streamsql/cmd/weir-sql"}

// unoptimized saves time, because what is installed does not run. Dependencies keep their flags, and so their place in the build cache.
const unoptimized = "-gcflags=" + rootModule + "/...=-N -l -dwarf=false"

// check verifies that users can install the checkout's HEAD as it is. It ignores uncommitted changes.
func check(ctx context.Context, checkout string, out io.Writer) (err error) {
	h, err := newLocalHost(ctx, checkout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	w, err := readWorkspace(h.clone())
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "checking commit %.12s, without uncommitted changes\n", h.head)
	if err := h.verifyModules(ctx, w); err != nil {
		return err
	}
	if err := h.verifyPins(ctx, w); err != nil {
		return err
	}
	return h.installAll(ctx, w, out)
}

// installAll gets each module and installs each command of the temporary copy's main branch, as a user would.
func (h *localHost) installAll(ctx context.Context, w *workspace, out io.Writer) error {
	for _, m := range w.nested {
		if _, err := h.goIn(ctx, filepath.Join(w.dir, m.dir), "mod", "tidy", "-diff"); err != nil {
			return fmt.Errorf("go.sum of %s does not match the required modules: %w", m.dir, err)
		}
		if err := h.get(ctx, m.file.Module.Mod.Path); err != nil {
			return err
		}
		fmt.Fprintf(out, "ok  go get %s\n", m.file.Module.Mod.Path)
	}
	for _, pkg := range commands {
		if _, err := h.goIn(ctx, h.temp, "install", unoptimized, "-ldflags=-s -w", pkg+"@main"); err != nil {
			return err
		}
		fmt.Fprintf(out, "ok  go install %s\n", pkg)
	}
	return nil
}

// verifyModules checks the committed module files, so that a release changes nothing but the versions of Weir's modules.
func (h *localHost) verifyModules(ctx context.Context, w *workspace) error {
	// From here on, dependencies are verified against the committed go.sum files. The checksum database may be unreachable.
	h.env = append(h.env, "GOSUMDB=off")
	var errs []error
	for _, m := range w.nested {
		errs = append(errs, verifySharedDependencies(w, m))
		for _, module := range w.ownRequirements(m) {
			errs = append(errs, verifyReplacements(w, m, module))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := h.tidyWorkspace(ctx, w); err != nil {
		return err
	}
	changes, err := command(ctx, w.dir, h.env, "git", "diff", "--unified=0")
	if changes != "" {
		return fmt.Errorf("module files are out of date; run make tidy-modules, and commit the result:\n%s", changes)
	}
	return err
}

// verifyReplacements checks that go.work replaces the required version of a module, and that go.mod replaces nothing.
func verifyReplacements(w *workspace, m nestedModule, module string) error {
	if len(m.file.Replace) > 0 {
		return fmt.Errorf("%s/go.mod has a replace directive, which go install rejects; move it to go.work", m.dir)
	}
	version := requiredVersion(m.file, module)
	if !slices.ContainsFunc(w.work.Replace, func(r *modfile.Replace) bool { return r.Old.Path == module && r.Old.Version == version }) {
		return fmt.Errorf("go.work does not replace %s %s, so builds in a checkout would download it; add the directive", module, version)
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
	for _, args := range [][]string{{"mod", "init", "user"}, {"get", module + "@main"}, {"build", unoptimized, "."}} {
		if _, err := h.goIn(ctx, dir, args...); err != nil {
			return err
		}
	}
	return nil
}
