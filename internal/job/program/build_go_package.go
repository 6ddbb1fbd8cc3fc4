package program

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Package is a Go package that defines a job: either a main package that calls stream.Main or stream.HandleCommands, or a package with a
// function Topology() *stream.Topology.
type Package struct {
	Name       string
	ImportPath string
	Dir        string
	Deps       []string

	// workDir is where the go command runs; "" for the current directory. An import path is built in the caller's module,
	// not in Dir, where the go.mod and go.work files of a dependency would apply.
	workDir string
}

// Find finds the Go package at a directory or import path.
func Find(ctx context.Context, target string) (*Package, error) {
	if _, err := exec.LookPath("go"); err != nil {
		if err := mistakenAppName(target); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("cannot build %s: the go command is not in PATH (a package created by streamrun build runs without it)",
			target)
	}
	dir, pattern := "", target
	if info, err := os.Stat(target); err == nil && info.IsDir() {
		dir, pattern = target, "."
	} else if filepath.IsAbs(target) || strings.HasPrefix(target, ".") || strings.HasSuffix(target, ".go") {
		return nil, fmt.Errorf("%s: no such directory; specify a Go package directory, an import path, an executable or a %s file",
			target, Extension)
	}
	out, err := goCommand(ctx, dir, "list", "-json=Name,ImportPath,Dir,Deps", pattern)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), mistakenAppName(target), fmt.Errorf("%s is not a Go package that can be built:\n%w", target, err))
	}
	p := Package{workDir: dir}
	if err := json.Unmarshal(out, &p); err != nil {
		return nil, fmt.Errorf("path %s matches several packages; specify exactly one Go package", target)
	}
	if !slices.Contains(p.Deps, Module+"/stream") {
		if _, err := goCommand(ctx, dir, "build", "-o", os.DevNull, pattern); err != nil { // a syntax error can hide imports
			return nil, fmt.Errorf("%s is not a Go package that can be built:\n%w", target, err)
		}
		return nil, fmt.Errorf("package %s is not a Weir job: it does not import %s/stream", target, Module)
	}
	return &p, nil
}

// mistakenAppName returns an error if target, which could not be resolved, looks like an application name.
func mistakenAppName(target string) error {
	if _, err := os.Stat(target); err == nil || strings.Contains(target, "/") {
		return nil
	}
	return fmt.Errorf("%s is not a file, a directory or a job's import path; this command needs the job's topology, so "+
		"specify its %s package, binary or Go package directory instead of the application name", target, Extension)
}

// Base returns the file name to use for the executable.
func (p *Package) Base() string {
	base := path.Base(p.ImportPath)
	if base == "cmd" || base == "main" {
		base = path.Base(path.Dir(p.ImportPath))
	}
	return base
}

// Build builds the executable for this machine. Like go run, it omits debug information, which halves the link time.
func (p *Package) Build(ctx context.Context, out string) error {
	return p.build(ctx, out, nil, "-ldflags=-w")
}

// BuildFor builds a static executable for the given platform, with local paths trimmed.
func (p *Package) BuildFor(ctx context.Context, out, goos, goarch string) error {
	return p.build(ctx, out, []string{"CGO_ENABLED=0", "GOOS=" + goos, "GOARCH=" + goarch}, "-trimpath", "-ldflags=-s -w")
}

func (p *Package) build(ctx context.Context, out string, env []string, flags ...string) error {
	target := p.ImportPath
	args := append([]string{"build", "-o", out}, flags...)
	if p.Name != "main" {
		overlay, done, err := p.overlay()
		if err != nil {
			return err
		}
		defer done()
		args, target = append(args, "-overlay", overlay), p.ImportPath+"/"+wrapper
	}
	if _, err := goCommandEnv(ctx, p.workDir, env, append(args, target)...); err != nil {
		if p.Name != "main" {
			err = fmt.Errorf("%w\n(package %s is not a main package, so it must have a function Topology() *stream.Topology)", err, p.Name)
		}
		return fmt.Errorf("%s cannot be built:\n%w", p.ImportPath, err)
	}
	return nil
}

// wrapper is the directory of the main package generated for a non-main job package. It exists only in the build
// overlay.
const wrapper = "weir_job_main"

// overlay writes a file for go build -overlay that adds a main package under p without modifying p's directory.
func (p *Package) overlay() (file string, done func(), err error) {
	dir, err := os.MkdirTemp("", "streamrun-main-")
	if err != nil {
		return "", nil, err
	}
	done = func() { _ = os.RemoveAll(dir) }
	source := fmt.Sprintf("package main\n\nimport (\n\tjob %q\n\t%q\n)\n\nfunc main() { stream.Main(job.Topology) }\n",
		p.ImportPath, Module+"/stream")
	replaced, err := json.Marshal(map[string]any{"Replace": map[string]string{
		filepath.Join(p.Dir, wrapper, "main.go"): filepath.Join(dir, "main.go"),
	}})
	file = filepath.Join(dir, "overlay.json")
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, "main.go"), []byte(source), 0o600), os.WriteFile(file, replaced, 0o600))
	if err != nil {
		done()
	}
	return file, done, err
}

func goCommand(ctx context.Context, dir string, args ...string) ([]byte, error) {
	return goCommandEnv(ctx, dir, nil, args...)
}

func goCommandEnv(ctx context.Context, dir string, env []string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := cmd.Run(); err != nil {
		if stderr := strings.TrimSpace(errOut.String()); stderr != "" && ctx.Err() == nil {
			return nil, errors.New(stderr)
		}
		return nil, errors.Join(ctx.Err(), err)
	}
	return out.Bytes(), nil
}
