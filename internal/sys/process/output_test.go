//go:build unix

package process

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOutputIsCompleteWithoutTheEndOfThePipe(t *testing.T) {
	lifetime := filepath.Join(t.TempDir(), "lifetime")
	require.NoError(t, os.WriteFile(lifetime, nil, 0o600))
	cmd := exec.Command("sh", "-c", `while [ -e "$0" ]; do sleep 0.1; done & head -c 200000 /dev/zero; echo failed >&2; exit 3`, lifetime)
	var out, errOut strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errOut
	cmd.WaitDelay = time.Nanosecond // as if this process had stalled
	require.EqualError(t, Run(cmd), "exit status 3")
	require.Equal(t, strings.Repeat("\x00", 200000), out.String())
	require.Equal(t, "failed\n", errOut.String())
}

func TestSharedOutputKeepsItsOrder(t *testing.T) {
	cmd := exec.Command("sh", "-c", `echo 1; echo 2 >&2; echo 3`)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, Run(cmd))
	require.Equal(t, "1\n2\n3\n", out.String())
}

func TestFailedWriterEndsTheProgram(t *testing.T) {
	full := errors.New("full")
	r, w := io.Pipe()
	r.CloseWithError(full)
	cmd := exec.Command("yes")
	cmd.Stdout = w
	require.ErrorIs(t, Run(cmd), full)
}

func TestMissingProgramIsAnError(t *testing.T) {
	cmd := exec.Command(filepath.Join(t.TempDir(), "missing"))
	cmd.Stdout = io.Discard
	require.ErrorIs(t, Run(cmd), os.ErrNotExist)
}

func TestEndMarkIsFoundAcrossReads(t *testing.T) {
	var out strings.Builder
	require.NoError(t, copyUntil(&out, iotest.OneByteReader(strings.NewReader("a\x00EN\x00\x00END later")), []byte("\x00END")))
	require.Equal(t, "a\x00EN\x00", out.String())
}
