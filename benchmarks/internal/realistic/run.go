package realistic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// stallTimeout is how long a run waits for output, or for the brokers, before it fails.
const stallTimeout = 90 * time.Second

// A run takes one system through all loads of a workload. Each input goes to a new application, with its own topics and state. A Go job
// has a process per application, but Kafka Streams keeps its JVM, and so its compiled code.
type run struct {
	*bench
	system   string
	workload workload
	child    *proc.Child
	control  io.Writer // the standard input of the process

	// Of the current application:
	id     string
	sender *sender
	reader *outputReader
}

// errTopicsRemain ends a benchmark, because each further run would leave its topics too.
var errTopicsRemain = errors.New("the run's topics were not deleted")

// measure performs a run. If it fails, none of its results count.
func (b *bench) measure(ctx context.Context, system string, w workload, inputs []*input) (results []result, err error) {
	r := &run{bench: b, system: system, workload: w}
	for _, in := range inputs {
		measured, err := r.application(ctx, in)
		if err != nil {
			if ctx.Err() != nil && r.child != nil {
				_ = r.child.Stop() // ends its transaction, which a kill would leave open on the user's brokers
			}
			r.child.Kill()
			return nil, errors.Join(err, r.clean())
		}
		if err := r.clean(); err != nil {
			r.child.Kill()
			return nil, err
		}
		results = append(results, measured...)
	}
	return results, r.child.Stop()
}

// application runs a new application on an input, and verifies all its output.
func (r *run) application(ctx context.Context, in *input) (results []result, err error) {
	if err := r.start(ctx, in); err != nil {
		return nil, err
	}
	running, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.child.Running, func() { cancel(errors.New("the benchmark subprocess exited early")) })()
	for _, p := range in.phases {
		res, err := r.load(running, p)
		if err != nil {
			return nil, fmt.Errorf("load %s: %w; the subprocess's output:\n%s", p.load, err, r.child.Tail())
		}
		if slices.Contains(r.loads, p.load) {
			results = append(results, res)
		}
	}
	if err := r.stop(running); err != nil {
		return nil, err
	}
	if err := r.sender.client.ProduceSync(ctx, r.sender.everyPartition(endKey, outputTopic)...).FirstErr(); err != nil {
		return nil, err
	}
	return results, r.reader.awaitEnd(ctx)
}

func (r *run) start(ctx context.Context, in *input) (err error) {
	r.applications++
	r.id = fmt.Sprintf("%s-%04d", r.prefix, r.applications)
	for _, topic := range append([]string{outputTopic}, r.workload.topics...) {
		if err := measure.CreateTopic(ctx, r.admin, r.id+"."+topic, partitions); err != nil {
			return err
		}
	}
	if r.sender, err = newSender(r.cluster.addrs, r.id, r.workload.topics, r.cluster.client...); err != nil {
		return err
	}
	if r.reader, err = newOutputReader(r.cluster.addrs, r.id+"."+outputTopic, in.verifier(), r.cluster.client...); err != nil {
		return err
	}
	if onJVM(r.system) && r.child != nil {
		_, err = fmt.Fprintln(r.control, r.id)
		return err
	}
	cmd, err := r.command(r.system, r.workload, r.id)
	if err != nil {
		return err
	}
	if r.control, err = cmd.StdinPipe(); err != nil {
		return err
	}
	r.child, err = proc.Start(cmd)
	return err
}

// stop returns when the application can write no more output or state.
func (r *run) stop(ctx context.Context) error {
	if !onJVM(r.system) {
		return r.child.Stop()
	}
	if _, err := fmt.Fprintln(r.control); err != nil {
		return err
	}
	return wait.For(ctx, stallTimeout, func() error {
		if output := r.child.Tail(); !strings.Contains(output, "stopped "+r.id) {
			return fmt.Errorf("application %s did not stop; the subprocess's output:\n%s", r.id, output)
		}
		return nil
	})
}

// clean deletes the application's topics and state, so that they do not affect the next one.
func (r *run) clean() error {
	if r.sender != nil {
		r.sender.close()
	}
	if r.reader != nil {
		r.reader.close()
	}
	r.sender, r.reader = nil, nil
	if err := measure.DeleteTopics(r.admin, r.id); err != nil {
		return fmt.Errorf("%w: %w; delete those that begin with %s yourself", errTopicsRemain, err, r.id)
	}
	return os.RemoveAll(r.stateDir())
}
