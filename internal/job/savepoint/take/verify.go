package take

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// ExitOffsetsGone is the exit code of verify for an intact savepoint whose source offsets are no longer available.
const ExitOffsetsGone = 3

func verify(ctx context.Context, job *command.Job, r Request) error {
	sp, err := verifyFiles(ctx, job, r.Location)
	if err != nil {
		return err
	}
	records, bytes := sp.Manifest.Size()
	fmt.Fprintf(job.Out, "savepoint %s is intact: %d files, %d records, %s\n", sp.Manifest.ID, len(sp.Manifest.Files), records,
		FormatBytes(bytes))
	if len(job.Client) == 0 {
		fmt.Fprintln(job.Out, "add --brokers to check that the source topics still hold its offsets")
		return nil
	}
	cl, err := client.NewKgo(job.Client...)
	if err != nil {
		return fmt.Errorf("cannot create a Kafka client: %w", err)
	}
	defer cl.Close()
	problems, err := CheckSources(ctx, cl, sp.Manifest)
	if err != nil {
		return err
	}
	if len(problems) == 0 {
		fmt.Fprintln(job.Out, "the source topics still hold its offsets")
		return nil
	}
	fmt.Fprintf(job.Out, "a restore cannot resume at its offsets:\n  %s\n", strings.Join(problems, "\n  "))
	return command.Exit(ExitOffsetsGone)
}

func verifyFiles(ctx context.Context, job *command.Job, location string) (*savepoint.Savepoint, error) {
	sp, err := savepoint.Open(ctx, location)
	if err != nil {
		return nil, err
	}
	_, total := sp.Manifest.Size()
	var done atomic.Int64
	defer newProgress(job.Progress).repeat(func() string {
		return fmt.Sprintf("verifying %s: %s of %s", sp.Manifest.ID, FormatBytes(done.Load()), FormatBytes(total))
	})()
	return sp, sp.Verify(ctx, func(f savepoint.File) { done.Add(f.Bytes) })
}

// CheckSources lists the reasons why the sources cannot be read from the saved offsets.
func CheckSources(ctx context.Context, cl *kgo.Client, m *savepoint.Manifest) (problems []string, err error) {
	for _, t := range m.Topics {
		// Retention soon passes the offsets of a topic that is no longer read, and a restore deletes the edits topics.
		if !t.Source || t.Former || m.Inventory != nil && slices.Contains(m.Inventory.Edits, t.Name) {
			continue
		}
		metadata, err := kadm.NewClient(cl).Metadata(ctx, t.Name)
		switch d := metadata.Topics[t.Name]; {
		case err != nil:
			return nil, fmt.Errorf("cannot describe topic %s: %w", t.Name, err)
		case metadata.Cluster != m.Cluster:
			return []string{fmt.Sprintf("it was taken on cluster %q, and this is cluster %q; restore needs --sources",
				m.Cluster, metadata.Cluster)}, nil
		case errors.Is(d.Err, kerr.UnknownTopicOrPartition):
			problems = append(problems, fmt.Sprintf("topic %s does not exist", t.Name))
		case d.Err != nil:
			return nil, fmt.Errorf("cannot describe topic %s: %w", t.Name, d.Err)
		case d.ID.String() != t.ID && t.ID != (kadm.TopicID{}).String():
			problems = append(problems, fmt.Sprintf("topic %s was deleted and created again", t.Name))
		default:
			more, err := checkSourceOffsets(ctx, cl, m, t.Name)
			if err != nil {
				return nil, err
			}
			problems = append(problems, more...)
		}
	}
	return problems, nil
}

func checkSourceOffsets(ctx context.Context, cl *kgo.Client, m *savepoint.Manifest, topic string) (problems []string, err error) {
	starts, err := topicio.List(ctx, cl, topicio.LogStart, topic)
	if err != nil {
		return nil, err
	}
	ends, err := topicio.List(ctx, cl, topicio.HighWatermark, topic)
	if err != nil {
		return nil, err
	}
	for _, o := range m.Offsets {
		switch p := client.Partition(o.Topic, o.Partition); {
		case o.Topic != topic:
		case o.Offset < 0:
			problems = append(problems, fmt.Sprintf("%v: no offset was saved", p))
		case o.Offset < starts[p]:
			problems = append(problems, fmt.Sprintf("%v: offset %d was saved, but the records before %d have been deleted", p, o.Offset, starts[p]))
		case o.Offset > ends[p]:
			problems = append(problems, fmt.Sprintf("%v: offset %d was saved, but the log ends at %d", p, o.Offset, ends[p]))
		}
	}
	return problems, nil
}
