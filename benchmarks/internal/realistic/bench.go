package realistic

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// A bench holds what all runs share.
type bench struct {
	settings
	out                          io.Writer // for each result, as JSON
	dir                          string    // temporary
	weir, weirBase, kafkaStreams measure.System
	cluster                      cluster
	admin                        *kadm.Client

	prefix       string // of all topics and groups
	applications int    // started so far
	results      []result
}

func (b *bench) stateDir() string { return filepath.Join(b.dir, "state") }

// open builds the Go jobs, and connects to the brokers.
func (b *bench) open(ctx context.Context, connect func(context.Context) error) (err error) {
	b.prefix = "weir-bench-" + rand.Text()[:8] // topics are deleted by prefix, so no topic of a user may have it
	if b.dir, err = os.MkdirTemp("", "weir-bench-"); err != nil {
		return err
	}
	if b.profileDir != "" {
		if err := os.MkdirAll(b.profileDir, 0o755); err != nil {
			return err
		}
	}
	fmt.Fprintln(os.Stderr, "building the jobs")
	if b.weir, err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, weir), ""); err != nil {
		return err
	}
	if b.weirBase.Binary = b.baseBinary; b.baseCommit != "" {
		if b.weirBase, err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, weirBase), b.baseCommit); err != nil {
			return err
		}
	}
	return connect(ctx)
}

func (b *bench) close() {
	if b.admin != nil {
		b.admin.Close()
	}
	if b.cluster.close != nil {
		b.cluster.close()
	}
	os.RemoveAll(b.dir)
}

// measureAll performs the selected runs. It continues after a failed run, so that the other results are not lost.
func (b *bench) measureAll(ctx context.Context) (failed error) {
	for _, w := range workloads {
		if !slices.Contains(b.workloads, w.name) {
			continue
		}
		inputs := newInputs(w, b.settings)
		for _, system := range measure.RunOrder(b.systems, b.reps) {
			start := time.Now()
			results, err := b.measure(ctx, system, w, inputs)
			if errors.Is(err, errTopicsRemain) {
				return err
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			fmt.Fprintf(os.Stderr, "%s on %s took %v\n", w.name, system, time.Since(start).Round(time.Second))
			if err != nil {
				fmt.Fprintf(os.Stderr, "%s on %s FAILED: %v\n", w.name, system, err)
				failed, results = errors.New("one or more runs failed; see the errors above"), nil
				for _, load := range b.loads {
					results = append(results, result{System: system, Workload: w.name, Load: load, Nodes: b.nodes})
				}
			}
			for _, r := range results {
				if err := json.NewEncoder(b.out).Encode(r); err != nil {
					return err
				}
			}
			b.results = append(b.results, results...)
		}
	}
	return failed
}
