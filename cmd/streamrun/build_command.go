package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/sys/process"
)

// platforms lists the supported build targets.
var platforms = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64"}

func buildCommand() *cobra.Command {
	var out string
	var chosen []string
	hostPlatform := runtime.GOOS + "/" + runtime.GOARCH
	cmd := &cobra.Command{
		Use:   "build PATH",
		Short: "Build a job into a self-contained .job package",
		Long: `build compiles a job into a package that streamrun run can execute. The package is a single file with a
static binary for each platform, the topology and its names, topics, supported settings, versions and checksums.

PATH is the directory or import path of a Go package: either a main package that calls stream.Main, or a package
with a function Topology() *stream.Topology.

PATH may also be a .sql file, which is packed with the program weir-sql and needs no Go. For another platform,
put its weir-sql next to streamrun under a name such as weir-sql-linux-arm64.`,
		Example: `  streamrun build ./jobs/clickstream
  streamrun build ./jobs/clickstream -o clickstream.job --platform linux/amd64,linux/arm64
  streamrun run clickstream.job --brokers localhost:9092 --state-dir ./state`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("expected one argument: a .sql file, or the directory or import path of a Go package")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, p := range chosen {
				if !slices.Contains(platforms, p) {
					return fmt.Errorf("unsupported --platform %s: must be one of %s", p, strings.Join(platforms, ", "))
				}
			}
			if out != "" && !strings.HasSuffix(out, program.Extension) {
				return fmt.Errorf("-o %s: the package file name must end in %s", out, program.Extension)
			}
			m, file, err := buildPackage(cmd.Context(), args[0], out, chosen)
			if err != nil {
				return cli.Failed(err)
			}
			info, err := os.Stat(file)
			if err != nil {
				return cli.Failed(err)
			}
			t := m.Job.Topology
			w := cmd.OutOrStdout()
			fmt.Fprintf(w, "%s: app %s, %d sub-topologies, %.1f MB\n", file, t.App, len(t.Subs), float64(info.Size())/1e6)
			fmt.Fprintf(w, "  platforms  %s\n", strings.Join(m.Platforms(), ", "))
			fmt.Fprintf(w, "  reads      %s\n", cli.List(t.With(describe.Source, describe.GlobalTable)))
			fmt.Fprintf(w, "  writes     %s\n", cli.List(t.With(describe.Sink, describe.DeadLetter)))
			fmt.Fprintf(w, "  creates    %s\n", cli.List(t.With(describe.InternalRoles...)))
			return nil
		},
	}
	cmd.Flags().StringVarP(&out, "output", "o", "", "output `file` (default: APP.job in the current directory)")
	cmd.Flags().StringSliceVar(&chosen, "platform", []string{hostPlatform}, "`platforms` to build for: "+strings.Join(platforms, ", "))
	return cmd
}

// buildPackage compiles a job for the chosen platforms and writes its .job package.
func buildPackage(ctx context.Context, target, out string, chosen []string) (m *program.Manifest, file string, err error) {
	if program.IsSQL(target) {
		return program.PackSQL(ctx, target, out, chosen)
	}
	pkg, err := program.Find(ctx, target)
	if err != nil {
		return nil, "", err
	}
	dir, err := os.MkdirTemp("", "streamrun-build-")
	if err != nil {
		return nil, "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	binaries := map[string]string{}
	for i, platform := range chosen {
		goos, arch, _ := strings.Cut(platform, "/")
		binaries[platform] = process.Executable(filepath.Join(dir, fmt.Sprint(i)))
		if err := pkg.BuildFor(ctx, binaries[platform], goos, arch); err != nil {
			return nil, "", err
		}
	}
	// The job description comes from running the binary, which requires a build for the host platform.
	native, ok := binaries[runtime.GOOS+"/"+runtime.GOARCH]
	if !ok {
		native = process.Executable(filepath.Join(dir, "here"))
		if err := pkg.Build(ctx, native); err != nil {
			return nil, "", err
		}
	}
	job, err := program.Describe(ctx, native, target, nil)
	if err != nil {
		return nil, "", err
	}
	file = cmp.Or(out, job.Topology.App+program.Extension)
	m, err = program.Write(file, *job, binaries)
	return m, file, err
}
