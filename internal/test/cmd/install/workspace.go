package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"
)

// A workspace is the parsed go.work file of a directory and the go.mod files that it lists.
type workspace struct {
	dir    string
	work   *modfile.WorkFile
	root   *modfile.File
	nested []nestedModule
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

// ownRequirements returns the paths of Weir's modules that m must require at a commit: the root module, and any nested one that it lists.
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
