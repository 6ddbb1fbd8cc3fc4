// Command fill generates upgrade fixtures: an embedded broker's data and a state directory, after half of a job's input
// has been processed. Run it with the Weir version to be archived in ../testdata:
//
//	git worktree add /tmp/old COMMIT
//	cp -r internal/test/suite/upgrade /tmp/old/internal/test/suite/
//	(cd /tmp/old && go run ./internal/test/suite/upgrade/fill payments /tmp/data)
//	tar -C /tmp/data -czf internal/test/suite/upgrade/testdata/COMMIT-payments.tar.gz broker state
//
// COMMIT-unprocessed-numbers.tar.gz is written with -unprocessed 'by-digit|foreign-answers', and COMMIT-format1-numbers.tar.gz also with
// -repartition-format 1.
//
// Further arguments are a command to run on the stopped job. For COMMIT-savepoint.tar.gz, append this, and archive broker and savepoints:
//
//	env UPGRADE_JOB=payments go run ./cmd/streamrun savepoint take ./internal/test/suite/upgrade/instance /tmp/data/savepoints
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/suite/upgrade/job"
	"github.com/weirstream/weir/stream"
)

var (
	format      = flag.Int("repartition-format", 0, "the job's RepartitionFormat")
	unprocessed = flag.String("unprocessed", "", "regular expression for the repartition topics that keep the last third of their records")
)

func main() {
	flag.Parse()
	args := flag.Args()
	if len(args) < 2 || job.Jobs[args[0]].Topology == nil {
		log.Fatal("usage: fill [FLAGS] numbers|payments|letters DIRECTORY [COMMAND ...]")
	}
	if err := fill(job.Jobs[args[0]], args[1], args[2:]); err != nil {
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
	cfg := stream.Config{
		Brokers: cluster.ListenAddrs(), StateDir: filepath.Join(dir, "state"), Workers: 1, CheckpointAge: time.Second, RepartitionFormat: *format,
	}
	from := 0
	if *unprocessed != "" {
		from = job.Half * 2 / 3
		if err := errors.Join(process(ctx, client, j, cfg, 0, from), withhold(ctx, cluster, admin, *unprocessed)); err != nil {
			return err
		}
	}
	if err := process(ctx, client, j, cfg, from, job.Half); err != nil || len(command) == 0 {
		return err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "WEIR_BROKERS="+cluster.ListenAddrs()[0]), os.Stdout, os.Stderr
	return cmd.Run()
}

// process runs the job until it has read the input records with indexes in [from, to).
func process(ctx context.Context, client *kgo.Client, j job.Job, cfg stream.Config, from, to int) error {
	if err := client.ProduceSync(ctx, j.Input(from, to)...).FirstErr(); err != nil {
		return err
	}
	app, err := j.Topology().Build(cfg)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- app.Run(running) }()
	if err := awaitCommitted(ctx, kadm.NewClient(client), j.Topics[0], int64(to)); err != nil {
		return err
	}
	stop()
	return <-ended
}

// withhold makes the broker leave the matching repartition topics out of all fetches.
func withhold(ctx context.Context, cluster *kfake.Cluster, admin *kadm.Client, pattern string) error {
	withheld := regexp.MustCompile("(" + pattern + ")-repartition$")
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	isWithheld := func(fetched kmsg.FetchRequestTopic) bool {
		return slices.ContainsFunc(topics.Sorted(), func(t kadm.TopicDetail) bool {
			return t.ID == fetched.TopicID && withheld.MatchString(t.Topic)
		})
	}
	cluster.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		fetch := r.(*kmsg.FetchRequest)
		fetch.Topics = slices.DeleteFunc(fetch.Topics, isWithheld)
		return nil, nil, false
	})
	return nil
}

// awaitCommitted waits until n records of a topic are committed, plus one tick for rows to reach disk.
func awaitCommitted(ctx context.Context, admin *kadm.Client, topic string, n int64) error {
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
		if sum == n {
			if more--; more == 0 {
				return nil
			}
		}
	}
}
