package manual

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// buildTimeout allows for an empty build cache on a busy machine.
const buildTimeout = 15 * time.Minute

// A reader follows a page in a shell, beginning in a new clone. It departs from the page in two ways: it uses a free port for queries,
// and it only lets make print the commands of "make test", which would otherwise run a second time.
type reader struct {
	t         *testing.T
	clone     string
	env       []string
	queryAddr string

	history string            // the cd and export commands so far, which each new shell repeats
	saved   map[string]string // the files that the page has had the reader write
	last    string            // the command that a block of output belongs to
	output  string            // its output, or "" if a file has changed since
	job     *proc.Child       // the command that runs until Ctrl-C, if any
	outputs int               // the number of blocks of output that were checked
}

func newReader(t *testing.T) *reader {
	clone := filepath.Join(t.TempDir(), "my projects", "weir")
	copyWorkingTree(t, clone)
	return &reader{t: t, clone: clone, env: newUserEnvironment(t), queryAddr: kafkatest.ReservedAddress(t)}
}

// copyWorkingTree stands in for git clone, which would leave out uncommitted changes.
func copyWorkingTree(t *testing.T, to string) {
	names, err := exec.Command("git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	require.NoError(t, err, "this test needs git, and a checkout")
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		info, err := os.Stat(filepath.Join(root, name))
		if os.IsNotExist(err) { // its deletion is not committed yet
			continue
		}
		require.NoError(t, err)
		text, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(to, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(to, name), text, info.Mode()))
	}
}

// newUserEnvironment has none of the settings of the test run, and an empty GOPATH to install to. It keeps this machine's Go caches
// and its access to modules. It builds with the flags of the Makefile: others would compile all dependencies again, and without -trimpath,
// each clone would compile the engine.
func newUserEnvironment(t *testing.T) []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return slices.ContainsFunc([]string{"GO", "CGO_", "WEIR_", "MAKE", "ARGS="}, func(p string) bool { return strings.HasPrefix(entry, p) })
	})
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOPROXY", "GOSUMDB", "GONOSUMDB"} {
		value, err := exec.Command("go", "env", name).Output()
		require.NoError(t, err)
		env = append(env, name+"="+strings.TrimSpace(string(value)))
	}
	return append(env, "GOENV=off", "CGO_ENABLED=0", "GOFLAGS=-trimpath", "GOPATH="+t.TempDir(), "TMPDIR="+t.TempDir())
}

// follow runs a block of commands, or checks a block of output.
func (r *reader) follow(language, block string) {
	if language == "text" {
		r.expect(block)
		return
	}
	require.Equal(r.t, "sh", language, "the page does not say what to do with this block:\n%s", block)
	for line := range strings.Lines(block) {
		command, _, _ := strings.Cut(line, " # ")
		r.enter(strings.TrimSpace(command))
	}
}

func (r *reader) enter(line string) {
	r.t.Log("$ " + line)
	r.last = line
	switch {
	case strings.HasPrefix(line, "cd "), strings.HasPrefix(line, "export "):
		r.history += line + "\n"
	case line == "make test":
		require.NoError(r.t, r.run(line+" --dry-run"))
	case line == "make demo":
		r.watchDemo(line)
	case strings.HasPrefix(line, "streamrun dev") && !strings.Contains(line, "--once"):
		r.start(line)
		r.t.Cleanup(func() { require.NoError(r.t, r.pressCtrlC()) })
	default:
		r.eventually(func() error { return r.run(line) })
	}
}

// save writes files to the shell's current directory.
func (r *reader) save(files map[string]string) {
	if maps.Equal(files, r.saved) {
		return
	}
	for name, text := range files {
		cmd := r.command("cat > " + name)
		cmd.Stdin = strings.NewReader(text)
		require.NoError(r.t, cmd.Run())
	}
	r.saved = maps.Clone(files)
	r.output = ""
}

// expect requires every line of want in the output of the last command. After an edit, it runs that command again.
func (r *reader) expect(want string) {
	r.outputs++
	r.eventually(func() error {
		if r.output == "" || r.job != nil {
			if err := r.run(r.last); err != nil {
				return err
			}
		}
		for line := range strings.Lines(want) {
			if !strings.Contains("\n"+r.output, "\n"+line) {
				return fmt.Errorf("%s does not print %q:\n%s", r.last, line, r.output)
			}
		}
		return nil
	})
}

// eventually requires step to succeed. It has several attempts only beside a job, which may still be starting.
func (r *reader) eventually(step func() error) {
	if r.job == nil {
		require.NoError(r.t, step())
		return
	}
	r.job.Eventually(r.t, buildTimeout, step)
}

func (r *reader) command(line string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", r.history+strings.ReplaceAll(line, "localhost:8090", r.queryAddr))
	cmd.Dir, cmd.Env = r.clone, r.env
	return cmd
}

func (r *reader) run(line string) error {
	out, err := r.command(line).CombinedOutput()
	r.output = string(out)
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", line, err, out)
	}
	return nil
}

// start starts a command that runs until Ctrl-C, and returns its output.
func (r *reader) start(line string) *apptest.Log {
	cmd, log := r.command("exec "+line), new(apptest.Log)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	job := proc.StartInTest(r.t, cmd)
	r.t.Cleanup(func() {
		if job.Alive() { // StartInTest would kill only make, and not the demo
			_ = syscall.Kill(-job.Pid(), syscall.SIGKILL)
		}
	})
	r.job = job
	return log
}

// pressCtrlC interrupts the job's process group, as a terminal does, and waits for the job.
func (r *reader) pressCtrlC() error {
	job := r.job
	r.job = nil
	_ = syscall.Kill(-job.Pid(), syscall.SIGINT) // if the job has exited, Wait reports why
	return job.Wait()
}

func (r *reader) watchDemo(line string) {
	log := r.start(line)
	r.eventually(func() error {
		if !strings.Contains(log.String(), " EWR ") {
			return fmt.Errorf("the demo has printed no result for Newark:\n%s", log)
		}
		return nil
	})
	_ = r.pressCtrlC() // make reports the interrupt as a failure
}
