package console

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
)

// Command returns the streamrun console command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "console APP|JOB [flags] [-- the job's own flags]",
		Short: "Serve a read-only web page about a job",
		Long: `console serves a web page with the live topology of a job: input and output rates, lag, watermark delay, the path
that holds event time back, state sizes, errors, restarts, task skew, hot keys, row lookup, late records, dead letters,
stuck sagas and savepoints. Press Ctrl-C to stop.

The page has no login and shows whatever this command's credentials can read, so it listens only on loopback. To use it
from another machine, forward the port with ssh. Most figures need instances with --queries.
` + monitor.QueryPortHelp + "\n\n" + monitor.TargetHelp,
		Example: `  streamrun console clickstream --brokers localhost:9092
  streamrun console clickstream.job --brokers localhost:9092 --addr localhost:8070 --savepoints /var/backups/clickstream`,
		Args: cli.OneApp,
	}
	flags := monitor.AddFlags(cmd)
	address := cmd.Flags().String("addr", DefaultAddress, "listen on this loopback `host:port`; port 0 picks a free port")
	savepoints := cmd.Flags().String("savepoints", "", "list the savepoints in this `directory` or URL")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := CheckAddress(*address); err != nil {
			return fmt.Errorf("invalid --addr: %w", err)
		}
		m, done, err := flags.Open(cmd, args[0], args[1:])
		if err != nil {
			return err
		}
		defer done()
		handler := follow(cmd.Context(), m, *savepoints)
		defer handler.close()
		server, err := Start(*address, handler)
		if err != nil {
			return cli.Failed(fmt.Errorf("%w; choose another --addr", err))
		}
		defer server.Close()
		fmt.Fprintf(cmd.OutOrStdout(), "The console of %s is at %s\nPress Ctrl-C to stop.\n", m.Topology.App, server.URL)
		select {
		case <-cmd.Context().Done():
			return nil
		case err := <-server.failed:
			return cli.Failed(fmt.Errorf("the console's server failed: %w", err))
		}
	}
	return cmd
}
