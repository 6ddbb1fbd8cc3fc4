package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
)

func describeCommand() *cobra.Command {
	var format, out, principal string
	var acls bool
	cmd := &cobra.Command{
		Use:   "describe JOB [flags] [-- the job's own flags]",
		Short: "Show a job's topology: operators, stores, topics, names",
		Long: `describe shows the topology of a job: sub-topologies, state stores and their windows, changelogs, repartition
topics, all persistent names, encodings, error policies and the processing guarantee. It needs no broker.

With --acls it prints the ACLs that the job needs, as a script of kafka-acls.sh commands. Internal topics and
transactional IDs use prefixed ACLs: "APP-" for topics and "APP." for transactional IDs.

` + cli.JobHelp,
		Example: `  streamrun describe ./jobs/clickstream
  streamrun describe clickstream.job --format svg -o clickstream.svg
  streamrun describe ./jobs/clickstream --format mermaid >> README.md
  streamrun describe clickstream.job --acls --principal User:clickstream | BROKERS=kafka:9092 sh`,
		Args: cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			render, ok := renderers[format]
			if !ok {
				return fmt.Errorf("invalid --format %q: must be text, mermaid, svg or json", format)
			}
			switch {
			case acls && cmd.Flags().Changed("format"):
				return errors.New("--acls cannot be combined with --format")
			case acls:
				render = func(j *describe.Job, w io.Writer) error { return writeACLs(w, j.Topology, principal) }
			case principal != "":
				return errors.New("--principal requires --acls")
			}
			p, err := program.Open(cmd.Context(), args[0], args[1:]...)
			if err != nil {
				return cli.Failed(err)
			}
			defer p.Close()
			if out == "" || out == "-" {
				return cli.Failed(render(p.Job, cmd.OutOrStdout()))
			}
			f, err := os.Create(out)
			if err != nil {
				return cli.Failed(err)
			}
			return cli.Failed(errors.Join(render(p.Job, f), f.Close()))
		},
	}
	cmd.Flags().StringVarP(&format, "format", "f", "text", "output `format`: text, mermaid, svg or json")
	cmd.Flags().StringVarP(&out, "output", "o", "", "write to `file` instead of standard output")
	cmd.Flags().BoolVar(&acls, "acls", false, "print the ACLs that the job needs, as kafka-acls.sh commands")
	cmd.Flags().StringVar(&principal, "principal", "",
		"with --acls: the application's principal, as `User:name` (default: the script reads $PRINCIPAL)")
	return cmd
}

var renderers = map[string]func(*describe.Job, io.Writer) error{
	"text":    func(j *describe.Job, w io.Writer) error { return j.Topology.Text(w) },
	"mermaid": func(j *describe.Job, w io.Writer) error { return j.Topology.Mermaid(w) },
	"svg":     func(j *describe.Job, w io.Writer) error { return j.Topology.SVG(w) },
	"json": func(j *describe.Job, w io.Writer) error {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(j)
	},
}
