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
		Long: `describe shows the topology of a job: its sub-topologies, stores and their windows, changelogs and
repartition topics, every durable name, encodings, error policies and the guarantee. No broker is needed.

With --acls it prints the rights that the job needs on a cluster with an authorizer, as a script of commands
for Kafka's kafka-acls.sh. Rights on what the app makes itself go by how its names begin: by APP- for topics,
and by APP. for transactional ids.

` + cli.JobHelp,
		Example: `  streamrun describe ./jobs/clickstream
  streamrun describe clickstream.job --format svg -o clickstream.svg
  streamrun describe ./jobs/clickstream --format mermaid >> README.md
  streamrun describe clickstream.job --acls --principal User:clickstream | BROKERS=kafka:9092 sh`,
		Args: cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			render, ok := renderers[format]
			if !ok {
				return fmt.Errorf("--format is %q: it must be text, mermaid, svg or json", format)
			}
			switch {
			case acls && cmd.Flags().Changed("format"):
				return errors.New("--acls prints commands: it does not go with --format")
			case acls:
				render = func(j *describe.Job, w io.Writer) error { return writeACLs(w, j.Topology, principal) }
			case principal != "":
				return errors.New("--principal goes with --acls")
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
	cmd.Flags().StringVarP(&format, "format", "f", "text", "`text`, mermaid, svg or json")
	cmd.Flags().StringVarP(&out, "output", "o", "", "write to `file` instead of standard output")
	cmd.Flags().BoolVar(&acls, "acls", false, "print the rights that the job needs, as commands for kafka-acls.sh")
	cmd.Flags().StringVar(&principal, "principal", "",
		"with --acls: whom the app logs in as, like `User:name`; if unset, the script asks for it")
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
