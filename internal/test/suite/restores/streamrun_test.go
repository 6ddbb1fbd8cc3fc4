package restores

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

func TestMain(m *testing.M) { streamruntest.Main(m) }

// A shell runs streamrun on the ledger binary, with a world's settings.
type shell struct {
	*world
	streamrun, binary string
}

func newShell(w *world) shell {
	streamrun, err := streamruntest.Build()
	require.NoError(w.t, err)
	return shell{world: w, streamrun: streamrun, binary: streamruntest.Program(w.t, "ledger", "internal/test/suite/restores/ledger/job")}
}

func (s shell) try(args ...string) (string, error) {
	args = append(args, "--brokers", strings.Join(s.addrs, ","), "--id", s.app, "--", "-input", s.release.Input, "-output", s.release.Output)
	if s.release.KeepTasks > 0 {
		args = append(args, "-keep-tasks", "3")
	}
	if s.release.Migrated {
		args = append(args, "-migrated")
	}
	out, err := exec.CommandContext(s.t.Context(), s.streamrun, args...).CombinedOutput()
	s.t.Logf("$ streamrun %s\n%s", strings.Join(args, " "), out)
	return string(out), err
}

func (s shell) run(args ...string) string {
	s.t.Helper()
	out, err := s.try(args...)
	require.NoError(s.t, err)
	return out
}

func (s shell) take(flags ...string) string {
	dest := s.t.TempDir()
	s.run(append([]string{"savepoint", "take", s.binary, dest, "--lease", "1m"}, flags...)...)
	taken, err := filepath.Glob(filepath.Join(dest, "*"))
	require.NoError(s.t, err)
	require.Len(s.t, taken, 1)
	return taken[0]
}

// One application goes through the commands of all runbooks, one after the other.
func TestRunbooksThroughStreamrun(t *testing.T) {
	c := cluster{addrs: kafkatest.Shared(t).Addrs()}
	t.Parallel()
	s := newShell(newWorld(t, c))
	advance := func(from, to int) {
		s.pay(from, to)
		s.catchUp(s.release)
		s.accept()
		s.deleteProcessedInput()
	}
	advance(0, 3)

	saved := s.take()
	s.runBadRelease()
	out, err := s.try("restore", s.binary, saved)
	require.EqualError(t, err, "exit status 1")
	require.Contains(t, out, "--replay-outputs")
	require.Contains(t, s.run("restore", s.binary, saved, "--replay-outputs"), "Dry run")
	require.Contains(t, s.run("restore", s.binary, saved, "--replay-outputs", "--execute"), "The replaced state is in savepoint")
	advance(5, 6)

	saved = s.take()
	s.grow(4)
	s.release.KeepTasks = 3
	s.run("restore", s.binary, saved, "--execute")
	advance(6, 7)

	saved = s.take()
	s.release.Migrated = true
	s.run("restore", s.binary, saved, "--execute")
	advance(7, 8)

	s.reach(hour(7))
	sources, repartitions := s.loseOffsets()
	s.run("restore", s.binary, s.take("--no-offsets"), "--sources", s.offsetsFile(append(sources, repartitions...)...),
		"--watermark", "2025-03-01T07:00:00Z", "--execute")
	advance(8, 9)

	saved = s.take()
	s.app = "fork-of-" + s.app
	s.release.Output = s.app
	s.createSinks()
	s.run("restore", s.binary, saved, "--execute")
	advance(9, 10)

	saved = s.take()
	s.moveTo(embedded(t))
	s.run("restore", s.binary, saved, "--sources", "start", "--execute")
	s.pay(10, 11)
	s.finish()
}
