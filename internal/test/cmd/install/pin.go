package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"
)

// pin makes the nested modules require the checkout's HEAD, in a commit of its own. It does nothing if they require that code already.
func pin(ctx context.Context, checkout string, out io.Writer) (err error) {
	h, err := newLocalHost(ctx, checkout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	w, err := readWorkspace(h.clone())
	if err != nil {
		return err
	}
	if err := h.verifyCommitted(ctx); err != nil {
		return err
	}
	if err := h.verifyModules(ctx, w); err != nil {
		return err
	}
	if h.verifyPins(ctx, w) == nil {
		fmt.Fprintln(out, "ok  the nested modules require the current code")
		return nil
	}
	// All modules are tagged together, so a commit has the same pseudo-version in each.
	version, err := h.headVersion(ctx)
	if err != nil {
		return err
	}
	if err := w.require(version); err != nil {
		return err
	}
	for _, m := range w.nested {
		if _, err := h.goIn(ctx, filepath.Join(w.dir, m.dir), "mod", "tidy"); err != nil {
			return fmt.Errorf("module %s: %w", m.dir, err)
		}
	}
	if err := h.commitCopy(ctx); err != nil {
		return err
	}
	fmt.Fprintf(out, "The nested modules require %s. Do not rebase or squash that commit.\n", version)
	message := fmt.Sprintf("modules: require commit %.12s\n\ngo get and go install use this version instead of go.work.", h.head)
	return h.adopt(ctx, message, nil)
}

// headVersion returns the version that the go command gives to the root module at HEAD.
func (h *localHost) headVersion(ctx context.Context) (string, error) {
	return h.goIn(ctx, h.temp, "list", "-m", "-f", "{{.Version}}", rootModule+"@"+h.head)
}

// verifyPins checks that each version that a nested module requires has the code of HEAD. Compiling against an older version would not
// suffice: users would get a combination that no test has run, without the latest corrections, and perhaps with an older state format.
func (h *localHost) verifyPins(ctx context.Context, w *workspace) error {
	for _, m := range w.nested {
		for _, required := range w.ownRequirements(m) {
			version := requiredVersion(m.file, required)
			revision := version
			if module.IsPseudoVersion(version) {
				revision, _ = module.PseudoVersionRev(version)
			}
			args := append([]string{"diff", "--name-only", revision, "HEAD", "--"}, w.codeOf(required)...)
			changed, err := command(ctx, h.clone(), h.env, "git", args...)
			if err != nil {
				return fmt.Errorf("%s/go.mod requires %s, which is not in this branch; run make pin-modules: %w", m.dir, version, err)
			}
			if first, _, _ := strings.Cut(changed, "\n"); first != "" {
				return fmt.Errorf("%s/go.mod requires %s, but %s has changed since; run make pin-modules", m.dir, version, first)
			}
		}
	}
	return nil
}

// neverImported matches the files that cannot affect a module's importers. Module files are among them, because pinning changes them, and
// a tidy importer lists all dependencies itself.
var neverImported = []string{
	"**/*_test.go", "**/testdata/**", "**/internal/test/**", "cmd/**", "docs/**", "**/*.md",
	"**/go.mod", "**/go.sum", "go.work", "Makefile", ".*", ".*/**",
}

// codeOf returns git's pathspecs for the files that importers of a module compile or embed.
func (w *workspace) codeOf(modulePath string) []string {
	specs := []string{path.Clean(dirOf(modulePath))}
	for _, pattern := range neverImported {
		specs = append(specs, ":(exclude,glob)"+pattern)
	}
	for _, m := range w.nested {
		if strings.HasPrefix(m.file.Module.Mod.Path, modulePath+"/") {
			specs = append(specs, ":(exclude)"+m.dir)
		}
	}
	return specs
}
