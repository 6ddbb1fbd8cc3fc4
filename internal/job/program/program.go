// Package program is the programs of jobs as files: found, built, asked what
// they are, and packed. It is used by streamrun.
package program

import (
	"bytes"
	"cmp"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/job/describe"
)

// Module is the path of the module that jobs import.
const Module = "github.com/weirstream/weir"

// A Program is the program of a job on this machine.
type Program struct {
	Path string // of the executable
	Name string // for messages: what the user called it
	Job  *describe.Job

	temporary string // directory to remove
}

// Open finds the program that target names: a package (.job), an executable, or
// the directory or import path of a Go package, which is built. args are given
// to it when it is asked what it is. Close must be called.
func Open(ctx context.Context, target string, args ...string) (*Program, error) {
	p := &Program{Name: target}
	err := p.open(ctx, target, args)
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Close removes what Open made.
func (p *Program) Close() {
	if p.temporary != "" {
		_ = os.RemoveAll(p.temporary) // a temporary directory
	}
}

func (p *Program) open(ctx context.Context, target string, args []string) (err error) {
	info, serr := os.Stat(target)
	switch {
	case strings.HasSuffix(target, Extension):
		if serr != nil {
			return fmt.Errorf("%s: there is no such package; make it with: streamrun build PATH -o %s", target, target)
		}
		if p.temporary, err = os.MkdirTemp("", "streamrun-job-"); err != nil {
			return err
		}
		m, err := Read(target)
		if err != nil {
			return err
		}
		p.Job = &m.Job
		if p.Path, err = m.Extract(target, p.temporary, runtime.GOOS, runtime.GOARCH); err != nil {
			return err
		}
		if len(args) > 0 || os.Getenv("WEIR_ID") != "" { // they may change the topology
			p.Job, err = Ask(ctx, p.Path, target, args)
		}
		return err
	case serr == nil && info.Mode().IsRegular() && !strings.HasSuffix(target, ".go"):
		if p.Path, err = filepath.Abs(target); err != nil {
			return err
		}
		if err := checkExecutable(target); err != nil {
			return err
		}
	default:
		if p.temporary, err = os.MkdirTemp("", "streamrun-job-"); err != nil {
			return err
		}
		pkg, err := Find(ctx, target)
		if err != nil {
			return err
		}
		p.Path = filepath.Join(p.temporary, pkg.Base())
		if err := pkg.Build(ctx, p.Path); err != nil {
			return err
		}
	}
	p.Job, err = Ask(ctx, p.Path, target, args)
	return err
}

// checkExecutable refuses files that are not programs of jobs, without running
// them.
func checkExecutable(path string) error {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return fmt.Errorf("%s is neither a package (%s), nor a Go program or the directory of one: %w", path, Extension, err)
	}
	if info.Main.Path == Module {
		return nil
	}
	for _, d := range info.Deps {
		if d.Path == Module {
			return nil
		}
	}
	return fmt.Errorf("%s is a Go program, but not one of a job: it does not use %s", path, Module)
}

// askTimeout is how long a program may take to describe itself.
const askTimeout = 20 * time.Second

// Ask has a program describe its job. Name is what messages call it.
func Ask(ctx context.Context, path, name string, args []string) (*describe.Job, error) {
	return ask(ctx, path, name, args)
}

// CheckSchemas has the program find out whether a schema registry takes the schemas of
// its topics. args are given to it: they may say where the registry is.
func (p *Program) CheckSchemas(ctx context.Context, args ...string) (*describe.Schemas, error) {
	job, err := ask(ctx, p.Path, p.Name, args, describe.CheckSchemas+"=1")
	switch {
	case err != nil:
		return nil, err
	case job.Schemas == nil:
		return nil, fmt.Errorf("%s cannot check its schemas: it was built with Weir %s, which is too old for that", p.Name, job.Weir)
	}
	return job.Schemas, nil
}

func ask(ctx context.Context, path, name string, args []string, env ...string) (*describe.Job, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(append(os.Environ(), describe.Request+"="+strconv.Itoa(describe.Format)), env...)
	cmd.WaitDelay = time.Second
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err := cmd.Run()
	said, _, _ := strings.Cut(errOut.String(), "\nUsage of ") // which package flag prints behind a mistake
	said = strings.TrimSpace(said)
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s did not describe itself within %v: its main function must call stream.Main, and do nothing lengthy before",
			name, askTimeout)
	case err != nil:
		return nil, fmt.Errorf("%s cannot describe itself:\n%s", name, cmp.Or(said, err.Error()))
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	var job describe.Job
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &job); err != nil || job.Topology == nil {
		return nil, fmt.Errorf("%s is not the program of a job, or of another Weir: its main function must call stream.Main", name)
	}
	return &job, checkFormat(name, job.Format)
}

var errNewer = errors.New("it was made with a newer Weir than this streamrun: install that of the job, as by " +
	"go install " + Module + "/cmd/streamrun@latest")

func checkFormat(name string, format int) error {
	if format > describe.Format {
		return fmt.Errorf("%s: %w", name, errNewer)
	}
	return nil
}
