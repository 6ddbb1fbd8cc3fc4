// Command fill writes a fixture: the data of an embedded broker and an empty database, after a release has run the job on them. To add a
// release, copy the directories fill and job into its tree, without job/accounts.go if it has no event store, and run there:
//
//	go run ./fill DATABASE_URL DIRECTORY
//	pg_dump --inserts --no-owner DATABASE_URL | grep -v '^\\' > DIRECTORY/database.sql
//	tar -C DIRECTORY -czf COMMIT.tar.gz broker database.sql
//
// The events 0 to 9 are published and deleted. The events 10 to 19 are published but still in the outbox, as after a crash of the relay, so
// only its position keeps them from being published again. The events 20 to 29 wait in the outbox.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/postgres/internal/test/upgrade/job"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

const preventDeletes = `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'crash'; END $$;
	CREATE TRIGGER fail BEFORE DELETE ON weir_outbox FOR EACH ROW EXECUTE FUNCTION fail()`

var ctx = context.Background()

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: fill DATABASE_URL DIRECTORY")
	}
	pool, err := pgxpool.New(ctx, os.Args[1])
	check(err)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.DataDir(filepath.Join(os.Args[2], "broker")))
	check(err)
	defer cluster.Close()
	cfg := stream.Config{Brokers: cluster.ListenAddrs(), StateDir: filepath.Join(os.Args[2], "state"), Workers: 1}
	createTopics(cfg.Brokers)
	exec := func(sql string) {
		_, err := pool.Exec(ctx, sql)
		check(err)
	}
	// publish runs the relay and the job until a condition holds.
	publish := func(condition string) {
		app, err := job.Topology(pool).Build(cfg)
		check(err)
		running, stop := context.WithCancel(ctx)
		relayed, ran := make(chan error), make(chan error)
		go func() { relayed <- outbox.Relay(running, cfg, outbox.Table(pool)) }()
		go func() { ran <- app.Run(running) }()
		for holds, poll := false, time.Tick(100*time.Millisecond); !holds; <-poll {
			check(pool.QueryRow(ctx, "SELECT "+condition).Scan(&holds))
		}
		stop()
		log.Print("the relay has stopped: ", <-relayed)
		check(<-ran)
	}

	exec(outbox.Schema + ";" + job.Tables)
	check(job.Write(ctx, pool, 0, 10))
	publish("(SELECT count(*) FROM ledger) = 10 AND NOT EXISTS (TABLE weir_outbox)")
	check(job.Write(ctx, pool, 10, 20))
	exec(preventDeletes)
	publish("(SELECT count(*) FROM ledger) = 20")
	exec("DROP FUNCTION fail CASCADE")
	check(job.Write(ctx, pool, 20, 30))
}

func createTopics(brokers []string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	check(err)
	defer client.Close()
	forever := "-1"
	made, err := kadm.NewClient(client).CreateTopics(ctx, 2, 1, map[string]*string{"retention.ms": &forever}, job.Topics...)
	check(errors.Join(err, made.Error()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
