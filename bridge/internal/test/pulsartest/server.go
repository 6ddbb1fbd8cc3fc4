// Package pulsartest runs a real Pulsar broker for tests and benchmarks. It installs the broker on first use; see install.sh.
package pulsartest

import (
	_ "embed"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// MaxMessageSize is the broker's limit. It is below Kafka's, so that tests can exceed it.
const MaxMessageSize = 600_000

//go:embed install.sh
var installScript string

const settings = `clusterName=standalone bindAddress=127.0.0.1 advertisedAddress=127.0.0.1 listeningInterface=lo allowLoopback=true
	managedLedgerDefaultEnsembleSize=1 managedLedgerDefaultWriteQuorum=1 managedLedgerDefaultAckQuorum=1 managedLedgerCacheSizeMB=16
	dbStorage_writeCacheMaxSizeMb=64 dbStorage_readAheadCacheMaxSizeMb=16 dbStorage_rocksDB_blockCacheSize=8388608 journalSyncData=false
	diskUsageThreshold=0.99 diskUsageWarnThreshold=0.99 loadBalancerEnabled=false webSocketServiceEnabled=false
	brokerDeleteInactiveTopicsEnabled=false transactionCoordinatorEnabled=true managedLedgerCursorPositionFlushSeconds=1`

// A Server is a standalone broker with its bookie, on 127.0.0.1. Stop, Start and Close must not be called concurrently.
type Server struct {
	jars, dir                 string
	port, webPort, bookiePort int
	jvmFlags                  []string
	process                   *proc.Child // nil while the broker is stopped
}

var shared servertest.Shared[*Server]

// Shared returns the broker of this test process, and starts it on the first call. TestMain must call [CloseShared].
func Shared(t testing.TB) *Server {
	t.Helper()
	kafkatest.Require(t, kafkatest.Missing())
	s := shared.Get(t, func() (*Server, error) { return Launch("-XX:TieredStopAtLevel=1") })
	require.NoError(t, s.Start()) // a failed test may have left it stopped
	return s
}

// CloseShared closes the broker of [Shared], if it was started.
func CloseShared() { shared.Close() }

// Launch starts a new broker. The caller must close it. If the calling process dies first, the broker is killed.
func Launch(jvmFlags ...string) (*Server, error) {
	jars, err := servertest.Install(installScript)
	if err != nil {
		return nil, fmt.Errorf("cannot install Pulsar: %w", err)
	}
	ports, err := servertest.ReservePorts(3)
	if err != nil {
		return nil, err
	}
	s := &Server{jars: jars, port: ports[0], webPort: ports[1], bookiePort: ports[2], jvmFlags: jvmFlags}
	if s.dir, err = os.MkdirTemp("", "weir-pulsar-"); err != nil {
		return nil, err
	}
	all := fmt.Sprintf("%s brokerServicePort=%d webServicePort=%d maxMessageSize=%d", settings, s.port, s.webPort, MaxMessageSize)
	if err = os.WriteFile(filepath.Join(s.dir, "standalone.conf"), []byte(strings.Join(strings.Fields(all), "\n")), 0o600); err == nil {
		err = s.Start()
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("cannot start Pulsar: %w", err)
	}
	return s, nil
}

// URL returns the service URL, which stays the same over restarts.
func (s *Server) URL() string { return "pulsar://" + servertest.Address(s.port) }

// WebPort returns the port of the admin API.
func (s *Server) WebPort() int { return s.webPort }

// AdminURL returns the web service URL, which stays the same over restarts.
func (s *Server) AdminURL() string { return "http://" + servertest.Address(s.webPort) }

// Admin sends a request for a topic of public/default, such as "orders/partitions", and returns the response.
func (s *Server) Admin(method, path, content string) (string, error) {
	req, err := http.NewRequest(method, s.AdminURL()+"/admin/v2/persistent/public/default/"+path, strings.NewReader(content))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Close = true // a connection would not survive a restart
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return "", fmt.Errorf("%s %s: %s: %.500s", method, path, resp.Status, body)
	}
	return string(body), err
}

// Java returns a command that runs a class or a source file with Pulsar's jars.
func (s *Server) Java(args ...string) *exec.Cmd {
	cmd := exec.Command(java.Tool("java"), s.jvmFlags...)
	for _, pkg := range []string{"java.io", "java.nio", "sun.net", "java.util.zip", "jdk.internal.misc", "jdk.internal.platform"} {
		cmd.Args = append(cmd.Args, "--add-opens=java.base/"+pkg+"=ALL-UNNAMED")
	}
	cmd.Args = append(cmd.Args, "--add-opens=java.management/sun.management=ALL-UNNAMED", "-Xmx512m", "-XX:MaxDirectMemorySize=512m",
		"-XX:+UseSerialGC", "-Djava.net.preferIPv4Stack=true", "-Djava.io.tmpdir="+s.dir, "-cp", filepath.Join(s.jars, "*"))
	cmd.Args = append(cmd.Args, args...)
	return cmd
}

// Start starts the broker with its existing data, unless it is running, and returns once it serves the default namespace.
func (s *Server) Start() error {
	if s.process != nil {
		return nil
	}
	cmd := s.Java("org.apache.pulsar.PulsarStandaloneStarter", "--config", "standalone.conf", "--no-functions-worker", "--no-stream-storage",
		"--advertised-address", "127.0.0.1", "--bookkeeper-port", fmt.Sprint(s.bookiePort))
	cmd.Dir = s.dir
	process, err := proc.Start(cmd)
	if err != nil {
		return err
	}
	err = servertest.Await(process, func() error {
		_, err := s.Admin(http.MethodGet, "partitioned", "")
		return err
	})
	if err == nil {
		s.process = process
	}
	return err
}

// Stop kills the broker and its bookie with SIGKILL.
func (s *Server) Stop() error {
	s.process.Kill()
	s.process = nil
	return nil
}

// Close kills the broker and removes its data.
func (s *Server) Close() {
	s.process.Kill()
	os.RemoveAll(s.dir)
}
