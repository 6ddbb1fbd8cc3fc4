// Package program locates, builds, describes and packages job binaries for streamrun.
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

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sys/process"
)

// Module is the path of the module that jobs import.
const Module = "github.com/weirstream/weir"

// Program is a job binary on the local machine.
type Program struct {
	Path string // path of the executable
	Name string // target as the user specified it, for messages
	Job  *describe.Job

	tempDir string   // removed by Close
	sql     *SQL     // nil unless the binary is weir-sql
	sqlEnv  []string // see UseJSONRows
}

// Open resolves target to a job binary and loads its description, passing args to the binary. target is a job package
// (.job), a SQL file, an executable, or the directory or import path of a Go package to build. The caller must call Close.
func Open(ctx context.Context, target string, args ...string) (*Program, error) {
	p := &Program{Name: target}
	err := p.open(ctx, target, args)
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Close removes the temporary files created by Open.
func (p *Program) Close() {
	if p.tempDir != "" {
		_ = os.RemoveAll(p.tempDir) // best effort
	}
}

func (p *Program) open(ctx context.Context, target string, args []string) (err error) {
	info, serr := os.Stat(target)
	switch {
	case strings.HasSuffix(target, Extension):
		if serr != nil {
			return fmt.Errorf("%s: no such package; create it with: streamrun build PATH -o %s", target, target)
		}
		if p.tempDir, err = os.MkdirTemp("", "streamrun-job-"); err != nil {
			return err
		}
		m, err := Read(target)
		if err != nil {
			return err
		}
		p.Job = &m.Job
		if p.Path, err = m.Extract(target, p.tempDir, runtime.GOOS, runtime.GOARCH); err != nil {
			return err
		}
		if err := p.useSQL(m.SQL); err != nil {
			return err
		}
		if len(args) > 0 || os.Getenv("WEIR_ID") != "" { // both can change the topology
			p.Job, err = p.describe(ctx, describeTimeout, args)
		}
		return err
	case IsSQL(target):
		if err := p.openSQL(target); err != nil {
			return err
		}
	case serr == nil && info.Mode().IsRegular() && !strings.HasSuffix(target, ".go"):
		if p.Path, err = filepath.Abs(target); err != nil {
			return err
		}
		if err := checkExecutable(target); err != nil {
			return err
		}
	default:
		if p.tempDir, err = os.MkdirTemp("", "streamrun-job-"); err != nil {
			return err
		}
		pkg, err := Find(ctx, target)
		if err != nil {
			return err
		}
		p.Path = process.Executable(filepath.Join(p.tempDir, pkg.Base()))
		if err := pkg.Build(ctx, p.Path); err != nil {
			return err
		}
	}
	p.Job, err = p.describe(ctx, describeTimeout, args)
	return err
}

// checkExecutable verifies from the build info, without running the file, that it is a Go binary that uses Weir.
func checkExecutable(path string) error {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return fmt.Errorf("%s is not a job package (%s), a Go executable or a Go package directory: %w", path, Extension, err)
	}
	if info.Main.Path == Module {
		return nil
	}
	for _, d := range info.Deps {
		if d.Path == Module {
			return nil
		}
	}
	return fmt.Errorf("executable %s is not a Weir job: it does not use %s", path, Module)
}

// describeTimeout is how long a job binary may take to print its description.
const describeTimeout = 20 * time.Second

// Describe runs the job binary at path to obtain its description. name identifies the binary in errors.
func Describe(ctx context.Context, path, name string, args []string) (*describe.Job, error) {
	return (&Program{Path: path, Name: name}).describe(ctx, describeTimeout, args)
}

// CheckSchemas runs the job binary to check its schemas against the schema registry. args are passed to the binary, for
// example to set the registry URL.
func (p *Program) CheckSchemas(ctx context.Context, args ...string) (*describe.Schemas, error) {
	job, err := p.describe(ctx, describeTimeout, args, describe.CheckSchemas+"=1")
	if err != nil {
		return nil, err
	}
	return job.Schemas, nil
}

func (p *Program) describe(ctx context.Context, timeout time.Duration, args []string, env ...string) (*describe.Job, error) {
	if p.sql == nil && p.Job == nil { // otherwise it is known to answer
		if err := checkEntryPoint(p.Path, p.Name); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	name, cmd := p.Name, exec.CommandContext(ctx, p.Path, args...)
	cmd.Env = append(p.Environ(describe.Request+"="+strconv.Itoa(describe.Format), command.ReportFailure+"=1"), env...)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err := process.Run(cmd)
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return nil, ctx.Err()
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s did not print its job description within %v; its main function must call stream.Main or "+
			"stream.HandleCommands before any slow work", name, timeout)
	case err != nil:
		return nil, p.describeError(errOut.String(), err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	var job describe.Job
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &job); err != nil || job.Topology == nil {
		return nil, fmt.Errorf("%s is not a Weir job or uses an incompatible Weir version; its main function must call stream.Main or "+
			"stream.HandleCommands", name)
	}
	if err := job.Topology.CheckVersion(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &job, nil
}

// describeError explains why the binary has printed no description.
func (p *Program) describeError(stderr string, exit error) error {
	output, failure, _ := command.CutFailure(stderr)
	if p.sql != nil && failure.Line > 0 {
		return SourceError(fmt.Sprintf("%s:%d:%d: %s", p.sourceName(), failure.Line, failure.Column, failure.Message))
	}
	output, _, _ = strings.Cut(output, "\nUsage of ") // drop the usage text that package flag prints after an error
	return fmt.Errorf("cannot get the job description from %s:\n%s", p.Name, cmp.Or(strings.TrimSpace(output+failure.Message), exit.Error()))
}
