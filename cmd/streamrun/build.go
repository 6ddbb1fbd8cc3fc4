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
)

// platforms are those that jobs are built for.
var platforms = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}

func buildCommand() *cobra.Command {
	var out string
	var chosen []string
	here := runtime.GOOS + "/" + runtime.GOARCH
	cmd := &cobra.Command{
		Use:   "build PATH",
		Short: "Pack a job into one file that streamrun run runs anywhere",
		Long: `build makes a package of a job: one file with a static program for each platform, the topology and its
names, the topics, the settings that it takes, versions and checksums. PATH is the directory or import path
of a Go package: a main package that calls stream.Main, or one with a function Topology() *stream.Topology.`,
		Example: `  streamrun build ./jobs/clickstream
  streamrun build ./jobs/clickstream -o clickstream.job --platform linux/amd64,linux/arm64
  streamrun run clickstream.job --brokers localhost:9092 --state-dir ./state`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("which package? Give the directory or import path of one Go package")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, p := range chosen {
				if !slices.Contains(platforms, p) {
					return fmt.Errorf("--platform %s: it must be %s", p, strings.Join(platforms, ", "))
				}
			}
			if out != "" && !strings.HasSuffix(out, program.Extension) {
				return fmt.Errorf("-o %s: the names of packages end in %s", out, program.Extension)
			}
			m, file, err := pack(cmd.Context(), args[0], out, chosen)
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
			fmt.Fprintf(w, "  makes      %s\n", cli.List(t.With(describe.Own...)))
			return nil
		},
	}
	cmd.Flags().StringVarP(&out, "output", "o", "", "`file` to write (default: the app's name and .job, here)")
	cmd.Flags().StringSliceVar(&chosen, "platform", []string{here}, "`platforms` to build for: "+strings.Join(platforms, ", "))
	return cmd
}

// pack builds a job for the platforms and writes its package.
func pack(ctx context.Context, target, out string, chosen []string) (m *program.Manifest, file string, err error) {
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
		binaries[platform] = filepath.Join(dir, fmt.Sprint(i))
		if err := pkg.BuildFor(ctx, binaries[platform], goos, arch); err != nil {
			return nil, "", err
		}
	}
	// What the job is, a program that runs here says.
	asked, ok := binaries[runtime.GOOS+"/"+runtime.GOARCH]
	if !ok {
		asked = filepath.Join(dir, "here")
		if err := pkg.Build(ctx, asked); err != nil {
			return nil, "", err
		}
	}
	job, err := program.Ask(ctx, asked, target, nil)
	if err != nil {
		return nil, "", err
	}
	file = cmp.Or(out, job.Topology.App+program.Extension)
	m, err = program.Write(file, *job, binaries)
	return m, file, err
}
