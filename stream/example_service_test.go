package stream_test

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func visitCounts() *stream.Topology {
	top := stream.New("visits")
	top.Stream(stream.NewTopic("visits", serde.String, serde.String)).GroupByKey().Count("counts").Queried()
	return top
}

// This is Main without its flags and its HTTP server. The program answers all commands, and deploys itself if WEIR_DEPLOY is set.
func ExampleHandleCommands() {
	stream.HandleCommands(func(*stream.Config) (*stream.Topology, error) { return visitCounts(), nil })

	run := func() error {
		cfg, err := stream.FromEnv()
		if err != nil {
			return err
		}
		app, err := visitCounts().Build(cfg)
		if err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return app.Run(ctx)
	}
	if err := run(); errors.Is(err, stream.ErrRefused) {
		log.Print(err)
		os.Exit(78)
	} else if err != nil {
		log.Fatal(err)
	}
}

func ExampleApp_Plan() {
	ctx := context.Background()
	next, err := visitCounts().Build(stream.Config{Brokers: []string{"localhost:9092"}, StateDir: "state"})
	if err != nil {
		log.Fatal(err)
	}
	plan, err := next.Plan(ctx)
	if errors.Is(err, stream.ErrRefused) {
		log.Fatal(plan.Report)
	}
	log.Println(plan.Verdict, err)
}

func ExampleApp_Savepoint() {
	ctx := context.Background()
	deployed, err := visitCounts().Build(stream.Config{Brokers: []string{"localhost:9092"}, StateDir: "state"})
	if err != nil {
		log.Fatal(err)
	}
	location, err := deployed.Savepoint(ctx, "/backups")
	log.Println(location, err)
}
