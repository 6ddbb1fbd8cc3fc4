package registry_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
)

// confluentPython returns the interpreter of a cached virtual environment with Confluent's client, which it creates once.
func confluentPython(t *testing.T) string {
	const requirements = "testdata/confluent/requirements.txt"
	missing := ""
	if exec.Command("python3", "-c", "import ensurepip, sys; assert sys.version_info >= (3, 11)").Run() != nil {
		missing = "Python 3.11 or later with the venv module is not installed"
	}
	kafkatest.Require(t, missing)
	pinned, err := os.ReadFile(requirements)
	require.NoError(t, err)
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
	install := exec.Command(filepath.Join(partial, "bin", "python"), "-m", "pip", "install", "--no-deps", "-r", requirements)
	if out, err := install.CombinedOutput(); err != nil {
		kafkatest.Skip(t, "cannot install Confluent's Python client: %v\n%s", err, out)
	}
	if err := os.Rename(partial, dir); err != nil {
		require.FileExists(t, python, "%v", err)
	}
	return python
}

// A peer is a process that runs Confluent's serializers against the test's registry.
type peer struct {
	in  *json.Encoder
	out *json.Decoder
}

type peerRequest struct {
	Format, Topic, Schema, Message string
	Header                         bool     // send the schema's GUID in a header
	Write                          []any    // values to serialize
	Read                           [][]byte // records to deserialize
}

type peerResponse struct {
	Written []struct {
		Value   []byte
		Headers []kgo.RecordHeader
	}
	Read  []any
	Error string
}

func startPeer(t *testing.T, s *server) *peer {
	cmd := exec.Command(confluentPython(t), "testdata/confluent/peer.py", "http://"+s.addr)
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
	return &peer{json.NewEncoder(in), json.NewDecoder(out)}
}

// exchange sends values to the peer with writer, and has the peer serialize request.Write for reader. It returns what the
// peer and the reader decoded.
func exchange[T any](t *testing.T, p *peer, request peerRequest, writer, reader serde.Serde[T], values []T) (theirs []any, ours []T) {
	t.Helper()
	prepare(t, writer, request.Topic+"-weir")
	for _, v := range values {
		data, err := writer.Append(nil, v)
		require.NoError(t, err, request.Schema)
		request.Read = append(request.Read, data)
	}
	response := p.call(t, request)
	require.NoError(t, prepareRead(t, reader, request.Topic), request.Schema)
	for _, w := range response.Written {
		require.Equal(t, request.Header, len(w.Headers) == 1)
		v, err := decode(t, reader, operator.SchemaHeadersOf(nil, reader).Value(&kgo.Record{Value: w.Value, Headers: w.Headers}))
		require.NoError(t, err, request.Schema)
		ours = append(ours, v)
	}
	return response.Read, ours
}

func (p *peer) call(t *testing.T, request peerRequest) (response peerResponse) {
	t.Helper()
	require.NoError(t, p.in.Encode(request))
	require.NoError(t, p.out.Decode(&response))
	require.Empty(t, response.Error, request.Schema)
	require.Len(t, response.Read, len(request.Read))
	require.Len(t, response.Written, len(request.Write))
	return response
}
