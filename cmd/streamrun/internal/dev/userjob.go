package dev

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/cmd/streamrun/internal/live"
	"github.com/weirstream/weir/cmd/streamrun/internal/supervise"
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/stream"
)

// userJob is a job that dev runs as a child process. It prints every result.
type userJob struct {
	top     *describe.Topology
	out     io.Writer
	results []string
	counts  map[string]int
}

func (j *userJob) name() string { return j.top.App }
func (j *userJob) describe() string {
	results := append(ownTopics(j.top, describe.Sink), j.top.Databases()...)
	return fmt.Sprintf("%s: produces %s from %s", j.top.App, cli.List(results), cli.List(ownTopics(j.top, describe.Source)))
}
func (j *userJob) hasWindows() bool {
	for _, sub := range j.top.Subs {
		for _, o := range sub.Operators {
			if o.Store != nil && o.Store.Window != "" {
				return true
			}
		}
	}
	return false
}
func (j *userJob) topology() *stream.Topology { return nil } // exists only in the child process
func (j *userJob) topics() []string {
	return append(j.top.With(describe.Source)[:1:1], j.results...)
}

func (j *userJob) records(int32) ([]*kgo.Record, string, error) {
	return nil, "", errors.New("no sample input is available for a custom job; supply input files with --load")
}

func (j *userJob) show(r *kgo.Record) error {
	j.counts[r.Topic]++
	t, _ := j.top.Topic(r.Topic)
	value := formatEncoded(t.Value, r.Value)
	if r.Value == nil {
		value = "deleted"
	}
	for _, h := range r.Headers {
		if h.Key == flow.HeaderError {
			value += "  error: " + string(h.Value)
		}
	}
	at := r.Timestamp.UTC().Format("2006-01-02 15:04:05")
	_, err := fmt.Fprintf(j.out, "%s  %s  %s  %s\n", r.Topic, at, formatEncoded(t.Key, r.Key), cli.Brief(value, 200))
	return err
}

func (j *userJob) summarize(w io.Writer, _ bool) error {
	fmt.Fprintln(w)
	for _, topic := range j.results {
		fmt.Fprintf(w, "%8d results in %s\n", j.counts[topic], topic)
	}
	return nil
}

// ownTopics returns the user's topics that have one of the roles.
func ownTopics(top *describe.Topology, roles ...string) []string {
	return slices.DeleteFunc(top.With(roles...), top.ServesEdits)
}

// runUserJob builds or opens the job at target and runs it.
func runUserJob(cmd *cobra.Command, target string, args []string, o *options) (err error) {
	if o.speed > 0 && len(o.loads) == 0 {
		return errors.New("--speed requires --load: it replays only the records of files")
	}
	loads, err := o.specs()
	var inputs []string
	for _, l := range loads {
		inputs = append(inputs, l.File)
	}
	if err := errors.Join(err, o.parseSaves(inputs...)); err != nil {
		return err
	}
	ctx := cmd.Context()
	p, err := program.Open(ctx, target, args...)
	if err != nil {
		return cli.Failed(ignoreIfCanceled(ctx, err))
	}
	defer p.Close()
	if len(o.brokers) == 0 { // the topics of a cluster have other readers and writers, which rely on their formats
		if err := p.DisconnectDatabases(ctx, len(loads) > 0, args); err != nil {
			return cli.Failed(ignoreIfCanceled(ctx, err))
		}
		if err := p.UseJSONRows(ctx, len(loads) > 0, args); err != nil {
			return cli.Failed(ignoreIfCanceled(ctx, err))
		}
	}
	s := newSession(cmd, o)
	if err := s.checkSaves(p.Job.Topology); err != nil {
		return cli.Failed(err)
	}
	var done func() error
	if s.dir, done, err = openWorkDir(o); err != nil {
		return cli.Failed(err)
	}
	defer func() { err = errors.Join(err, cli.Failed(done())) }()
	j := &userJob{top: p.Job.Topology, out: s.out, counts: map[string]int{}}
	j.results = ownTopics(j.top, describe.Sink, describe.DeadLetter)
	s.job = j
	return cli.Failed(s.runJob(ctx, p, args, loads))
}

// specs parses the --load and --columns flags.
func (o *options) specs() (list []fileimport.Spec, err error) {
	var errs []error
	for _, text := range o.loads {
		l, err := fileimport.Parse(text)
		errs = append(errs, err)
		list = append(list, l)
	}
	if err := errors.Join(errs...); err != nil || o.columns == "" {
		return list, err
	}
	if err := fileimport.NameColumns(list, o.columns); err != nil {
		return nil, fmt.Errorf("--columns %s: %w", o.columns, err)
	}
	return list, nil
}

// runJob is the counterpart of run for a job in a child process.
func (s *session) runJob(ctx context.Context, p *program.Program, args []string, loads []fileimport.Spec) error {
	stopBroker, err := s.openBrokers(ctx)
	if err != nil {
		return err
	}
	defer stopBroker()
	defer s.client.Close()
	top := p.Job.Topology
	needed := ownTopics(top, describe.Source, describe.GlobalTable, describe.Sink, describe.DeadLetter)
	if err := createTopics(ctx, s.admin, s.o.partitions, needed); err != nil {
		return err
	}
	loaded, deferred, err := s.loadFiles(ctx, top, loads)
	if err != nil {
		return ignoreIfCanceled(ctx, err)
	}
	address, err := childAddress(s.o.metricsAddr)
	if err != nil {
		return fmt.Errorf("cannot serve metrics on %s: choose another --metrics-addr, or 127.0.0.1:0 for any free port (%w)",
			s.o.metricsAddr, err)
	}
	own := s.jobSettings(address)
	stopConsole, err := s.serveJobConsole(p, args, own)
	if err != nil {
		return err
	}
	defer stopConsole()
	s.printJobBanner(top, loaded, address)
	v, err := newViewer(s.brokers, s.job, s.o.ownClient()...)
	if err != nil {
		return err
	}
	defer v.close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go s.replay(ctx, deferred)
	unwatch := s.watch(ctx, "http://"+address+"/metrics")
	if s.o.once {
		args = append(slices.Clone(args), "-once")
	}
	last := filepath.Join(s.dir, "last-metrics")
	_ = os.Remove(last) // may be left over from a killed run
	i := &supervise.Instance{Number: 1, Args: args, Env: append(own.Environ(), describe.LastMetrics+"="+last)}
	if len(loads) > 0 {
		i.Env = append(i.Env, tablehooks.NoCapture+"=1")
	}
	run := supervise.Supervisor{
		Program: p, Instances: []*supervise.Instance{i}, MaxCrashes: 3, Interactive: true, Window: 10 * time.Minute, Backoff: time.Second,
		StopTimeout: 30 * time.Second, Out: s.out, ErrOut: s.errOut, Log: newLog(s.errOut, slog.LevelWarn)}
	err = run.Run(ctx)
	unwatch()
	if err != nil {
		return err
	}
	if err := s.summarize(v); err != nil {
		return err
	}
	return s.printFinalMetrics(last)
}

// childAddress checks that the job can listen on an address, and replaces port 0, because the job keeps its port over restarts.
func childAddress(address string) (string, error) {
	if address == "127.0.0.1:0" {
		return port.ReserveAddress()
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// jobSettings returns the settings of a job that serves its metrics at address.
func (s *session) jobSettings(address string) settings.Values {
	own := settings.Values{
		"brokers": {Text: strings.Join(s.brokers, ",")}, "state-dir": {Text: filepath.Join(s.dir, "state")},
		"guarantee": {Text: s.o.guarantee}, "commit-interval": {Text: s.o.commitInterval.String()},
		"workers": {Text: fmt.Sprint(s.o.workers)}, "http": {Text: address}, "log-level": {Text: "warn"},
	}
	if s.o.verbose {
		own["log-level"] = settings.Value{Text: "debug"}
	}
	maps.Copy(own, s.o.connection)
	return own
}

// printFinalMetrics summarizes the metrics file that the job wrote on exit. A job that crashes, or has its own main function, writes none.
func (s *session) printFinalMetrics(last string) error {
	text, err := os.ReadFile(last)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = errors.Join(live.PrintSummaryFromText(s.out, bytes.NewReader(text)), os.Remove(last))
	}
	return err
}

// printJobBanner prints the job's topics, broker, state directory and URLs.
func (s *session) printJobBanner(top *describe.Topology, loaded int, address string) {
	where := "Kafka"
	if len(s.o.brokers) == 0 {
		where = "embedded, data in " + filepath.Join(s.dir, "broker")
	}
	fmt.Fprintf(s.out, `%s
  reads    %s (%d records were loaded)
  writes   %s
  broker   %s (%s)
  state    %s
  metrics  http://%s/metrics, and /healthz, /readyz
  console  %s

`, s.job.describe(), cli.List(ownTopics(top, describe.Source, describe.GlobalTable)), loaded,
		cli.List(append(ownTopics(top, describe.Sink, describe.DeadLetter), top.Databases()...)), strings.Join(s.brokers, ","), where,
		filepath.Join(s.dir, "state"), address, s.consoleURL)
}
