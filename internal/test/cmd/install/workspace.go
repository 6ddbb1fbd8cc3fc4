package main

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

// A workspace is the parsed go.work file of a directory and the go.mod files that it lists.
type workspace struct {
	dir    string
	work   *modfile.WorkFile
	root   *modfile.File
	nested []nestedModule // each follows those that it requires
}

// A nestedModule is a published module in a subdirectory of the repository.
type nestedModule struct {
	dir  string // relative to the repository root
	file *modfile.File
}

func readWorkspace(dir string) (*workspace, error) {
	name := filepath.Join(dir, "go.work")
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("%w; run from the repository root", err)
	}
	w := &workspace{dir: dir}
	if w.work, err = modfile.ParseWork(name, text, nil); err != nil {
		return nil, err
	}
	if w.root, err = readModule(dir); err != nil {
		return nil, err
	}
	for _, use := range w.work.Use {
		m := nestedModule{dir: path.Clean(use.Path)}
		if m.dir == "." {
			continue
		}
		if m.file, err = readModule(filepath.Join(dir, m.dir)); err != nil {
			return nil, err
		}
		w.nested = append(w.nested, m)
	}
	// A go.mod file lists indirect requirements too, so a module has more of them than any module that it requires.
	w.nested = slices.SortedStableFunc(slices.Values(w.nested), func(a, b nestedModule) int {
		return len(w.ownRequirements(a)) - len(w.ownRequirements(b))
	})
	return w, nil
}

func readModule(dir string) (*modfile.File, error) {
	name := filepath.Join(dir, "go.mod")
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return modfile.Parse(name, text, nil)
}

// ownRequirements returns the paths of Weir's modules that m must require: the root module, and any nested one that it lists.
func (w *workspace) ownRequirements(m nestedModule) []string {
	modules := []string{rootModule}
	for _, other := range w.nested {
		if module := other.file.Module.Mod.Path; requiredVersion(m.file, module) != "" {
			modules = append(modules, module)
		}
	}
	return modules
}

// dirOf returns the directory of one of Weir's modules, or "" for the root module.
func dirOf(module string) string {
	return strings.TrimPrefix(strings.TrimPrefix(module, rootModule), "/")
}

// requiredVersion returns the version of a module that file requires, or "".
func requiredVersion(file *modfile.File, module string) string {
	for _, r := range file.Require {
		if r.Mod.Path == module {
			return r.Mod.Version
		}
	}
	return ""
}

// tags returns the tags of a version: that of the root module, and then those of w.nested.
func (w *workspace) tags(version string) []string {
	tags := []string{version}
	for _, m := range w.nested {
		tags = append(tags, path.Join(m.dir, version))
	}
	return tags
}

// require rewrites go.work and the nested go.mod files for a version of Weir's modules.
func (w *workspace) require(version string) error {
	var errs []error
	for _, m := range w.nested {
		for _, module := range w.ownRequirements(m) {
			errs = append(errs, w.replace(module, version), m.file.AddRequire(module, version))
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
