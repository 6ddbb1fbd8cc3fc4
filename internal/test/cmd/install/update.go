package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/mod/modfile"
)

// update makes the nested modules of a checkout require Weir's modules at HEAD, and tidies their go.mod and go.sum files.
// It keeps the required versions if all are still current.
func update(ctx context.Context, checkout string, out io.Writer) (err error) {
	h, err := newLocalHost(ctx, checkout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	w, err := readWorkspace(h.checkout)
	if err != nil {
		return err
	}
	isOutdated := func(m nestedModule) bool { return h.verifyRequirements(ctx, w, m, h.head) != nil }
	if slices.ContainsFunc(w.nested, isOutdated) {
		if err := h.requireHead(ctx, w); err != nil {
			return err
		}
	}
	for _, m := range w.nested {
		if _, err := h.goIn(ctx, filepath.Join(w.dir, m.dir), "mod", "tidy"); err != nil {
			return fmt.Errorf("module %s: %w\nIf it needs uncommitted changes to the root module, commit them first", m.dir, err)
		}
		fmt.Fprintf(out, "%s requires %s %s\n", m.dir, rootModule, requiredVersion(m.file, rootModule))
	}
	fmt.Fprintln(out, "Commit the changes. Do not rebase or squash the required commit, or run this command again afterwards.")
	return nil
}

// requireHead rewrites go.work and the nested go.mod files for the versions of Weir's modules at HEAD.
func (h *localHost) requireHead(ctx context.Context, w *workspace) (err error) {
	var errs []error
	versions := map[string]string{}
	for _, m := range w.nested {
		for _, module := range w.ownRequirements(m) {
			if versions[module] == "" {
				if versions[module], err = h.goIn(ctx, h.temp, "list", "-m", "-f", "{{.Version}}", module+"@"+h.head); err != nil {
					return err
				}
				errs = append(errs, w.replace(module, versions[module]))
			}
			errs = append(errs, m.file.DropReplace(module, ""), m.file.AddRequire(module, versions[module]))
		}
		m.file.Cleanup()
		errs = append(errs, os.WriteFile(filepath.Join(w.dir, m.dir, "go.mod"), modfile.Format(m.file.Syntax), 0o644))
	}
	w.work.Cleanup()
	return errors.Join(append(errs, os.WriteFile(filepath.Join(w.dir, "go.work"), modfile.Format(w.work.Syntax), 0o644))...)
}

// replace makes go.work replace a version of one of Weir's modules with its directory.
func (w *workspace) replace(module, version string) error {
	// AddReplace without a version reuses the existing line, which keeps its comment.
	err := w.work.AddReplace(module, "", "./"+dirOf(module), "")
	for _, r := range w.work.Replace {
		if r.Old.Path == module {
			r.Old.Version = version
			r.Syntax.Token = slices.Insert(r.Syntax.Token, slices.Index(r.Syntax.Token, "=>"), version)
		}
	}
	return err
}
