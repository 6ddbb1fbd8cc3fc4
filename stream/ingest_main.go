package stream

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"os"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/runtime/standalone"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// IngestMain runs [Ingest] as a standalone program; call it from your main function. It reads flags, environment variables and the
// configuration file, logs, serves -http, handles SIGINT and SIGTERM, and exits as [Main] does. Settings that Ingest does not use
// have no effect.
//
// setup is called after the flags are parsed. It returns the source, and may change cfg, for example to set OnError or a default ID.
// If it fails, the exit status is 1, or 78 for a [Permanent] error.
func IngestMain(setup func(ctx context.Context, cfg *Config) (Source, error)) {
	ctx := standalone.Context()
	flag.CommandLine.Init(flag.CommandLine.Name(), flag.ContinueOnError) // otherwise package flag exits with status 2, like a panic
	var m mainFlags
	m.register(flag.CommandLine)
	if err := flag.CommandLine.Parse(joinSwitchValues(flag.CommandLine, os.Args[1:])); errors.Is(err, flag.ErrHelp) {
		return
	} else if err != nil {
		os.Exit(describe.ExitConfig)
	}
	v, err := m.values(flag.CommandLine)
	log := standalone.NewLogger(os.Stderr, v)
	switch {
	case err != nil:
	case m.once:
		err = errclass.Refused(errors.New("-once is not supported, because a source has no end: Ingest copies until it is stopped"))
	case command.RequestedBy() != "":
		err = errclass.Refused(errors.New("this program runs Ingest and has no topology; start it directly, not with streamrun"))
	default:
		err = runIngestMain(ctx, setup, v, log)
	}
	if err != nil {
		log.Error("stopped", "error", err)
		os.Exit(exitCode(err))
	}
}

func runIngestMain(ctx context.Context, setup func(context.Context, *Config) (Source, error), v settings.Values, log *slog.Logger) error {
	cfg, err := configOf(v)
	if err != nil {
		return err
	}
	registry := standalone.NewRegistry()
	address := v.Text("http")
	if cfg.Logger = log; address != "" {
		cfg.Metrics = registry
	}
	from, err := setup(ctx, &cfg)
	switch {
	case ctx.Err() != nil:
		return nil
	case flow.IsPermanent(err):
		return errclass.Refused(err)
	case err != nil:
		return err
	case len(cfg.Brokers) == 0:
		return errclass.Refused(errNoBrokersFlag)
	}
	in, err := NewIngester(cfg, from)
	if err != nil {
		return errclass.Refused(err)
	}
	if address != "" {
		stop, err := standalone.Serve(address, httpSetting, in.Handler(registry), log)
		if err != nil {
			return errclass.Refused(err)
		}
		defer stop()
	}
	return in.Run(ctx)
}
