// Runner runs the tests that make test does not, without caching results. Package tier describes the tiers.
//
// Usage, from the repository root:
//
//	runner [-integration] [-list] [-p N] [-goflags FLAGS] [directory ...]
//	make test TESTFLAGS=-json | runner -audit [-list]
//
// By default it runs the quick tests of the nested modules and of internal/test. With -audit it runs nothing, and checks the results
// of all other quick tests.
//
// The runner finds integration tests in the source, so no list of names or paths needs maintenance. It fails if a test does not
// report a result, or if the quick tier skips a test that the integration tier would not run. With CI=true it also fails if the
// integration tier skips a test.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

type runner struct {
	integration, list bool
	audits            bool
	parallel          int
	timeout           time.Duration
	goflags           string
	env               []string
}

func main() {
	var r runner
	flag.BoolVar(&r.integration, "integration", false, "run the integration tier instead of the quick tier")
	flag.BoolVar(&r.audits, "audit", false, "check the JSON output of make test on standard input")
	flag.BoolVar(&r.list, "list", false, "list the tests instead of running them")
	flag.IntVar(&r.parallel, "p", runtime.GOMAXPROCS(0)+3, "most packages to run at once; fewer start while the cores are busy")
	flag.DurationVar(&r.timeout, "timeout", 30*time.Minute, "time limit for each package")
	flag.StringVar(&r.goflags, "goflags", "", "GOFLAGS for the test binaries, but not for the programs that tests build")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := r.run(ctx, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "FAIL\n%v\n", err)
		os.Exit(1)
	}
}

func (r *runner) run(ctx context.Context, dirs []string) error {
	s, err := scan()
	if err != nil {
		return err
	}
	jobs, integration := s.plan()
	jobs = slices.DeleteFunc(jobs, func(j *job) bool { return j.pkg.inMakeTest() != r.audits })
	if r.integration {
		jobs = integration
	}
	if jobs, err = selectJobs(jobs, dirs); err != nil {
		return err
	}
	if r.list {
		for _, j := range jobs {
			for _, test := range j.tests {
				fmt.Println(j, test)
			}
		}
		return nil
	}
	if r.audits {
		return r.audit(jobs, os.Stdin, os.Stdout)
	}
	binaries, err := os.MkdirTemp("", "weir-binaries-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(binaries)
	name := "quick"
	if r.integration {
		name = "integration"
	}
	r.env = []string{tier.Env + "=" + name, tier.BinariesEnv + "=" + binaries}
	if slices.ContainsFunc(jobs, func(j *job) bool { return j.sharesKafka }) && kafkatest.Missing() == "" {
		broker, err := kafkatest.Launch(kafkatest.Heap("1g"))
		if err != nil {
			return err
		}
		defer broker.Close()
		r.env = append(r.env, broker.Env())
	}
	fmt.Printf("%s tier: building %d test binaries\n", name, len(jobs))
	return r.runJobs(ctx, jobs)
}

// selectJobs returns the jobs of the given directories, or all jobs if there are none.
func selectJobs(jobs []*job, dirs []string) ([]*job, error) {
	for i, dir := range dirs {
		dirs[i] = filepath.Clean(dir)
		if !slices.ContainsFunc(jobs, func(j *job) bool { return j.pkg.dir == dirs[i] }) {
			return nil, fmt.Errorf("directory %s has no tests for this target; -list shows those that do", dir)
		}
	}
	return slices.DeleteFunc(jobs, func(j *job) bool { return len(dirs) > 0 && !slices.Contains(dirs, j.pkg.dir) }), nil
}

// runJobs builds one batch at a time, and meanwhile runs the jobs that are built.
func (r *runner) runJobs(ctx context.Context, jobs []*job) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	queue := make(chan *job, len(jobs))
	failed := make(chan error)
	go func() { failed <- r.runQueue(ctx, queue) }()
	for _, b := range batches(root, jobs) {
		if failure := b.build(ctx, r.goflags); failure != nil {
			err = errors.Join(err, failure)
			continue
		}
		for _, j := range b.jobs {
			queue <- j
		}
	}
	close(queue)
	err = errors.Join(<-failed, err)
	return cmp.Or(ctx.Err(), err)
}

// runQueue runs jobs until the queue is closed, and returns their failures.
func (r *runner) runQueue(ctx context.Context, queue <-chan *job) (failures error) {
	slots := &admission{cores: runtime.GOMAXPROCS(0), limit: max(r.parallel, 1), runnable: runnableThreads}
	var running sync.WaitGroup
	var mu sync.Mutex
	for j := range queue {
		if slots.enter(ctx) != nil {
			break
		}
		running.Go(func() {
			defer slots.leave()
			err := r.runJob(ctx, j)
			mu.Lock()
			defer mu.Unlock()
			failures = errors.Join(failures, err)
		})
	}
	running.Wait()
	return failures
}

func (r *runner) runJob(ctx context.Context, j *job) error {
	parallel := max(r.parallel, 1)
	if j.race { // these tests are bound by the CPU; with too many at once, transactions time out and are repeated without end
		parallel = min(parallel, runtime.GOMAXPROCS(0)+1)
	}
	cmd := exec.CommandContext(ctx, j.binary, "-test.v=test2json", "-test.paniconexit0", "-test.timeout="+r.timeout.String(),
		fmt.Sprint("-test.parallel=", parallel))
	if r.integration {
		cmd.Args = append(cmd.Args, "-test.run=^("+strings.Join(j.tests, "|")+")$")
	}
	cmd.Dir, cmd.WaitDelay = j.pkg.dir, time.Minute
	cmd.Env = append(cmd.Environ(), r.env...)
	started := time.Now()
	raw, err := cmd.CombinedOutput()
	output, log := string(raw), j.binary+".log"
	results := parseResults(output)
	err = cmp.Or(err, r.verify(j, results), verifyOptIn(ctx, j), os.WriteFile(log, []byte(readable(output)), 0o644))
	switch {
	case err != nil:
		fmt.Print(results.excerpt(j, output), statusLine("FAIL", j.String(), cmd, started))
		return fmt.Errorf("%v: %w (full output: %s)\n%s", j, err, log, firstErrors(results.excerpt(j, output)))
	case len(results.uncovered(j)) > 0:
		fmt.Print(results.excerpt(j, output), statusLine("SKIP", j.String(), cmd, started))
	default:
		fmt.Print(statusLine("ok", j.String(), cmd, started))
	}
	return nil
}

// verify returns an error if one of the job's tests runs in no tier.
func (r *runner) verify(j *job, results results) error {
	missing, skipped := results.unreported(j), results.uncovered(j)
	switch {
	case len(missing) > 0:
		return fmt.Errorf("%v reported no result", missing)
	case len(skipped) > 0 && !r.integration:
		return fmt.Errorf("%v skipped, but not in the integration tier: call tier.Integration in the test function", skipped)
	case len(skipped) > 0 && os.Getenv("CI") == "true":
		return fmt.Errorf("%v skipped, which CI=true does not allow", skipped)
	}
	return nil
}

// verifyOptIn returns an error if a plain go test would run the tests of an integration package.
func verifyOptIn(ctx context.Context, j *job) error {
	if !j.pkg.integration {
		return nil
	}
	cmd := exec.CommandContext(ctx, j.binary, "-test.list=.")
	cmd.Dir = j.pkg.dir
	cmd.Env = append(cmd.Environ(), tier.Env+"=")
	listed, err := cmd.Output()
	if slices.Contains(strings.Fields(string(listed)), j.tests[0]) {
		return fmt.Errorf("a plain go test ignores %s: call tier.IntegrationPackage in TestMain", integrationDirective)
	}
	return err
}
