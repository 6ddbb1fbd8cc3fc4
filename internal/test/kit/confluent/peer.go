// Package confluent runs the serializers of Confluent's Python client.
package confluent

import (
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

var (
	//go:embed testdata/requirements.txt
	pinned []byte
	//go:embed testdata/peer.py
	script string
)

// cachedPython returns the interpreter of a cached virtual environment with Confluent's client, which it creates once.
func cachedPython(t *testing.T) string {
	missing := ""
	if exec.Command("python3", "-c", "import ensurepip, sys; assert sys.version_info >= (3, 11)").Run() != nil {
		missing = "Python 3.11 or later with the venv module is not installed"
	}
	kafkatest.Require(t, missing)
	interpreter, err := exec.Command("python3", "-c", "import sys; print(sys.executable, sys.version)").Output()
	require.NoError(t, err)
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	dir := filepath.Join(cache, "weir", fmt.Sprintf("confluent-python-%.6x", sha256.Sum256(append(pinned, interpreter...))))
	python := filepath.Join(dir, "bin", "python")
	if _, err := os.Stat(python); err == nil {
		return python
	}
	// The environment gets its final name when it is complete, so that interrupted and concurrent runs do no harm.
	require.NoError(t, os.MkdirAll(filepath.Dir(dir), 0o755))
	partial, err := os.MkdirTemp(filepath.Dir(dir), "partial-python-")
	require.NoError(t, err)
	defer os.RemoveAll(partial)
	out, err := exec.Command("python3", "-m", "venv", partial).CombinedOutput()
	require.NoError(t, err, "%s", out)
	requirements := filepath.Join(partial, "requirements.txt")
	require.NoError(t, os.WriteFile(requirements, pinned, 0o600))
	install := exec.Command(filepath.Join(partial, "bin", "python"), "-m", "pip", "install", "--no-deps", "-r", requirements)
	if out, err := install.CombinedOutput(); err != nil {
		kafkatest.Skip(t, "cannot install Confluent's Python client: %v\n%s", err, out)
	}
	if err := os.Rename(partial, dir); err != nil {
		require.FileExists(t, python, "%v", err)
	}
	return python
}

// A Peer is a process that runs Confluent's serializers against the test's registry.
type Peer struct {
	in  *json.Encoder
	out *json.Decoder
}

// A Request has values in the forms that testdata/peer.py defines.
type Request struct {
	Format, Topic, Schema, Message string
	Header                         bool     // send the schema's GUID in a header
	Write                          []any    // values to serialize
	Read                           [][]byte // records to deserialize
}

// A Response has a result for each value of a Request.
type Response struct {
	Written []struct {
		Value   []byte
		Headers []kgo.RecordHeader
	}
	Read  []any
	Error string
}

// Start starts a peer, which ends with the test.
func Start(t *testing.T, registryURL string) *Peer {
	cmd := exec.Command(cachedPython(t), "-c", script, registryURL)
	cmd.Env = []string{"TZ=UTC", "PYTHONUTF8=1"} // without proxy settings
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	return &Peer{json.NewEncoder(in), json.NewDecoder(out)}
}

// Call requires that the peer handles a request.
func (p *Peer) Call(t *testing.T, request Request) (response Response) {
	t.Helper()
	require.NoError(t, p.in.Encode(request))
	require.NoError(t, p.out.Decode(&response))
	require.Empty(t, response.Error, request.Schema)
	require.Len(t, response.Read, len(request.Read))
	require.Len(t, response.Written, len(request.Write))
	return response
}
