//weir:integration
package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	streamruntest.Main(m)
}

// start runs streamrun with nothing on PATH, and so without Go.
func start(t *testing.T, args ...string) *streamruntest.Process {
	t.Helper()
	streamrun, err := streamruntest.Build()
	require.NoError(t, err)
	_, err = streamruntest.BuildSQL()
	require.NoError(t, err)
	return streamruntest.Launch(t, exec.Command("env", append([]string{"PATH=" + t.TempDir(), streamrun}, args...)...))
}

// run requires an exit status of streamrun, and returns all its output.
func run(t *testing.T, status int, args ...string) string {
	t.Helper()
	p := start(t, args...)
	err := p.Wait(t)
	require.Equal(t, status, p.Cmd.ProcessState.ExitCode(), "%v: %v", args, err)
	return p.Out.String() + p.Err.String()
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
