// Command weir-relay publishes events from a PostgreSQL outbox table to Kafka until it is interrupted. Configure Kafka
// with WEIR_BROKERS, WEIR_ID, WEIR_TLS and the other variables of stream.FromEnv. Configure the database with
// DATABASE_URL or the PG* variables.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	cfg, err := stream.FromEnv()
	if err != nil {
		return err
	}
	if len(cfg.Brokers) == 0 {
		return errors.New("no brokers: set WEIR_BROKERS, as in WEIR_BROKERS=localhost:9092")
	}
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return fmt.Errorf("DATABASE_URL: %w", err)
	}
	defer pool.Close()
	return outbox.Relay(ctx, cfg, outbox.Table(pool))
}
