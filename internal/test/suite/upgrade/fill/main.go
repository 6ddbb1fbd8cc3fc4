// Command fill generates upgrade fixtures: an embedded broker's data and a state directory, after half of a job's input
// has been processed. Run it with the Weir version to be archived in ../testdata, for example 535911c:
//
//	git worktree add /tmp/old 535911c
//	mkdir -p /tmp/old/internal/test/suite && cp -r internal/test/suite/upgrade /tmp/old/internal/test/suite/
//	(cd /tmp/old && go run ./internal/test/suite/upgrade/fill payments /tmp/data)
//	tar -C /tmp/data -czf internal/test/suite/upgrade/testdata/535911c-payments.tar.gz broker state
//
// For 877448d, delete job/payments.go and job/letters.go from the copy and use the job "numbers".
//
// Further arguments are a command to run on the stopped job. For COMMIT-savepoint.tar.gz, append this, and archive broker and savepoints:
//
//	go run ./cmd/streamrun savepoint take ./internal/test/suite/upgrade/instance /tmp/data/savepoints
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/suite/upgrade/job"
	"github.com/weirstream/weir/stream"
)

func main() {
	if len(os.Args) < 3 || job.Jobs[os.Args[1]].Topology == nil {
		log.Fatal("usage: fill numbers|payments|letters DIRECTORY [COMMAND ...]")
	}
	if err := fill(job.Jobs[os.Args[1]], os.Args[2], os.Args[3:]); err != nil {
		log.Fatal(err)
	}
}

func fill(j job.Job, dir string, command []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.DataDir(filepath.Join(dir, "broker")))
	if err != nil {
		return err
	}
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	forever := "-1"
	made, err := admin.CreateTopics(ctx, job.Partitions, 1, map[string]*string{"retention.ms": &forever}, j.Topics...)
	if err := errors.Join(err, made.Error()); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, j.Input(0, job.Half)...).FirstErr(); err != nil {
		return err
	}
	app, err := j.Topology().Build(stream.Config{
		Brokers: cluster.ListenAddrs(), StateDir: filepath.Join(dir, "state"), Workers: 1, CheckpointAge: time.Second,
	})
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- app.Run(running) }()
	if err := processed(ctx, admin, j.Topics[0]); err != nil {
		return err
	}
	stop()
	if err := <-ended; err != nil || len(command) == 0 {
		return err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "WEIR_BROKERS="+cluster.ListenAddrs()[0]), os.Stdout, os.Stderr
	return cmd.Run()
}

// processed waits until all input is committed, plus one tick for rows to reach disk.
func processed(ctx context.Context, admin *kadm.Client, topic string) error {
	tick := time.NewTicker(3 * time.Second)
	defer tick.Stop()
	for more := 2; ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		offsets, err := admin.FetchOffsets(ctx, job.App)
		if err != nil {
			continue
		}
		sum := int64(0)
		offsets.Each(func(o kadm.OffsetResponse) {
			if o.Topic == topic {
				sum += o.At
			}
		})
		fmt.Println(sum, "records are processed")
		if sum == job.Half {
			if more--; more == 0 {
				return nil
			}
		}
	}
}
