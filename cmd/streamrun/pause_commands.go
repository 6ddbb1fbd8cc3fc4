package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/job/pause"
)

func pauseCommand() *cobra.Command {
	var wait time.Duration
	cmd := steerCommand(&cobra.Command{
		Use:   "pause APP|JOB",
		Short: "Pause all instances of an application",
		Long: `pause returns once every instance has committed its work and stopped processing. The instances stay ready and answer
queries. The pause lasts until streamrun resume, also for instances that start later.

` + cli.AppHelp,
		Example: `  streamrun pause clickstream --brokers localhost:9092`,
	}, "paused", func(t pause.Target, ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return t.Pause(ctx)
	})
	cmd.Flags().DurationVar(&wait, "wait", inspect.DefaultGroupWait, "how long to wait for the instances to confirm")
	return cmd
}

func resumeCommand() *cobra.Command {
	return steerCommand(&cobra.Command{
		Use:   "resume APP|JOB",
		Short: "Resume a paused application",
		Long: `resume ends a pause. The tasks continue as they do after a restart.

` + cli.AppHelp,
		Example: `  streamrun resume clickstream --brokers localhost:9092`,
	}, "resumed", pause.Target.Resume)
}

// steerCommand makes cmd apply do to the application that its argument names.
func steerCommand(cmd *cobra.Command, done string, do func(pause.Target, context.Context) error) *cobra.Command {
	a := cli.AddConnection(cmd)
	cmd.Args = cli.OneApp
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := a.Open(cmd.Context(), args[0], args[1:]...); err != nil {
			return err
		}
		defer a.Close()
		log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
		if err := do(pause.Target{App: a.App, Client: a.Client.Opts(), Log: log}, cmd.Context()); err != nil {
			return cli.Failed(err)
		}
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s application %s\n", done, a.App)
		return err
	}
	return cmd
}
