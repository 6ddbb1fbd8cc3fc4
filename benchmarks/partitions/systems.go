package main

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

const (
	weir     = "weir"
	weirBase = "weir-base"
	kstreams = "kstreams"

	subTopologies = 3
)

var allSystems = []string{weir, weirBase, kstreams}

//go:embed kstreams
var kstreamsSource embed.FS

func (b *bench) build(ctx context.Context) error {
	const jobPackage = "benchmarks/partitions/job"
	source, err := fs.Sub(kstreamsSource, "kstreams")
	if err != nil {
		return err
	}
	b.built = map[string]measure.System{}
	for _, system := range b.systems {
		switch system {
		case weir:
			b.built[system], err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, system), "")
		case weirBase:
			b.built[system], err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, system), b.baseCommit)
		case kstreams:
			b.built[system], err = measure.KafkaStreams(ctx, source, "weir.Shop")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// kstreamsFilesPerPartition is the highest number of open files that was measured, for all RocksDB databases of one partition.
const kstreamsFilesPerPartition = 42

// needsMemoryStores reports whether RocksDB would run out of files. The JVM raises its soft limit to the hard one.
func (s setup) needsMemoryStores() bool {
	var limit syscall.Rlimit
	needed := uint64(s.partitions) * kstreamsFilesPerPartition
	return s.system == kstreams && syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil && needed > limit.Max
}

// proxyAddr is the broker's address for the job. The benchmark's own client connects directly, so its traffic is not counted.
func (r *run) proxyAddr() string { return r.cluster.Delayed(0)[0] }

func (r *run) weirCommand(l measure.Launch, env ...string) *exec.Cmd {
	l.Args, l.Brokers = []string{r.job, idleTimeout.String()}, r.proxyAddr()
	cmd := r.bench.built[r.system].Command(l)
	cmd.Env = append(append(cmd.Env, "WEIR_LOG_LEVEL=warn", "TMPDIR="+r.dir), env...)
	return cmd
}

// jobCommand gives the instance an ID, without which the next start would wait for the session timeout.
func (r *run) jobCommand(httpAddr string) *exec.Cmd {
	l := measure.Launch{StateDir: filepath.Join(r.dir, "state"), Workers: 2}
	if r.system != kstreams {
		return r.weirCommand(l, "WEIR_INSTANCE=a", "WEIR_HTTP="+httpAddr)
	}
	l.Args, l.ID, l.Brokers, l.Settings = []string{httpAddr}, "shop", r.proxyAddr(), []string{"group.instance.id=a"}
	l.JVMFlags = []string{"-Xmx2g", "-Djava.io.tmpdir=" + r.dir}
	if r.needsMemoryStores() {
		const inMemory = "org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$InMemoryDslStoreSuppliers"
		l.Settings = append(l.Settings, "dsl.store.suppliers.class="+inMemory)
	}
	return r.bench.built[kstreams].Command(l)
}

// startJob returns once all tasks run.
func (r *run) startJob(ctx context.Context) error {
	addr, err := port.ReserveAddress()
	if err != nil {
		return err
	}
	cmd := r.jobCommand(addr)
	if r.bench.verbose {
		cmd.Stderr = os.Stderr
	}
	if r.process, err = proc.Start(cmd); err != nil {
		return err
	}
	ctx, cancel := r.whileJobRuns(ctx)
	defer cancel()
	return wait.For(ctx, r.bench.limit, func() error { return checkRunningTasks(ctx, addr, subTopologies*r.partitions) })
}

// whileJobRuns returns a context that also ends when the job exits.
func (r *run) whileJobRuns(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	running := r.process.Running
	stop := context.AfterFunc(running, func() { cancel(context.Cause(running)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

var runningTasks = regexp.MustCompile(`(?m)^(?:weir|kstreams)_tasks\{.*state="running".*\} (\d+)$`)

// checkRunningTasks asks for readiness first, which is cheap. That is not sufficient, because it covers only the tasks assigned so far.
func checkRunningTasks(ctx context.Context, addr string, want int) error {
	if _, err := get(ctx, "http://"+addr+"/readyz"); err != nil {
		return err
	}
	metrics, err := get(ctx, "http://"+addr+"/metrics")
	if err != nil {
		return err
	}
	running := 0
	for _, match := range runningTasks.FindAllStringSubmatch(metrics, -1) {
		n, _ := strconv.Atoi(match[1]) // only digits match
		running += n
	}
	if running != want {
		return fmt.Errorf("%d of %d tasks run", running, want)
	}
	return nil
}

func get(ctx context.Context, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", url, response.Status, body)
	}
	return string(body), err
}

func (r *run) savepointsDir() string { return filepath.Join(r.dir, "savepoints") }

// takeSavepoint runs the job's binary as streamrun savepoint take does.
func (r *run) takeSavepoint(ctx context.Context) error {
	dest := r.savepointsDir()
	args, err := json.Marshal(take.Request{Action: take.ActionTake, Location: dest, Take: take.Options{Dest: dest}})
	if err != nil {
		return err
	}
	request, err := json.Marshal(command.Request{Name: take.Command, Args: args})
	if err != nil {
		return err
	}
	child, err := proc.Start(r.weirCommand(measure.Launch{}, command.Variable+"="+string(request)))
	if err != nil {
		return err
	}
	defer child.Kill()
	if !child.ExitsWithin(ctx, r.bench.limit) || child.Wait() != nil {
		return fmt.Errorf("the command has not succeeded; its output ends with:\n%s", child.Tail())
	}
	return nil
}

// verifySavepoint checks the files of the savepoint, and the number of rows in its stores.
func (r *run) verifySavepoint(ctx context.Context) error {
	entries, err := os.ReadDir(r.savepointsDir())
	if err != nil {
		return err
	}
	if len(entries) != 1 {
		return fmt.Errorf("%s has %d entries instead of one savepoint", r.savepointsDir(), len(entries))
	}
	saved, err := savepoint.Open(ctx, filepath.Join(r.savepointsDir(), entries[0].Name()))
	if err != nil {
		return err
	}
	var rows int64
	for _, f := range saved.Manifest.Files {
		if strings.HasSuffix(f.Topic, "-changelog") {
			rows += f.Records
		}
	}
	if want := r.ledger.stateRows(); rows != want {
		return fmt.Errorf("the stores in the savepoint have %d rows instead of %d", rows, want)
	}
	return saved.Verify(ctx, nil)
}
