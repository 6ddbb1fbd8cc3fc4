// Package awstest runs moto, an emulator of SQS, SNS and EventBridge, for tests and benchmarks. It installs moto on first use; see
// install.sh and server.py. Nothing here reads AWS credentials or configuration, or connects to anything but 127.0.0.1.
package awstest

import (
	"context"
	_ "embed"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

var (
	//go:embed install.sh
	installScript string
	//go:embed server.py
	serverScript string
)

// A Server is a running emulator. It keeps its queues in memory, so an outage is simulated with a [servertest.Gate].
type Server struct {
	dir  string
	port int
	moto *proc.Child
}

var shared servertest.Shared[*Server]

// Shared returns the emulator of this test process, and starts it on the first call. TestMain must call [CloseShared].
func Shared(t testing.TB) *Server {
	t.Helper()
	kafkatest.Require(t, servertest.Missing("bash", "flock", "python3"))
	return shared.Get(t, Launch)
}

// CloseShared closes the emulator of [Shared], if it was started.
func CloseShared() { shared.Close() }

// Launch starts a new emulator. The caller must close it. If the calling process dies first, the emulator is killed.
func Launch() (*Server, error) {
	prefix, err := servertest.Install(installScript)
	if err != nil {
		return nil, fmt.Errorf("cannot install moto: %w", err)
	}
	ports, err := servertest.ReservePorts(1)
	if err != nil {
		return nil, err
	}
	s := &Server{port: ports[0]}
	if s.dir, err = os.MkdirTemp("", "weir-moto-"); err != nil {
		return nil, err
	}
	env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "AWS_EC2_METADATA_DISABLED=true"}
	s.moto, err = servertest.Start(env, filepath.Join(prefix, "bin", "python"), "-c", serverScript, strconv.Itoa(s.port))
	if err == nil {
		err = servertest.Await(s.moto, func() error { return servertest.Listening(s.port) })
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("cannot start moto: %w", err)
	}
	return s, nil
}

// Port returns the emulator's port.
func (s *Server) Port() int { return s.port }

// Address returns the emulator's address.
func (s *Server) Address() string { return servertest.Address(s.port) }

// Client returns an SQS client of the emulator.
func (s *Server) Client() *sqs.Client { return Client(s.Address()) }

// Config returns the settings for a client of the emulator or mock at address, with dummy credentials. It ignores proxy settings.
func Config(address string) aws.Config {
	return aws.Config{
		Region: "us-east-1", BaseEndpoint: new("http://" + address),
		HTTPClient: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}, nil
		}),
	}
}

// Client returns an SQS client with [Config].
func Client(address string) *sqs.Client { return sqs.NewFromConfig(Config(address)) }

// Close kills the emulator.
func (s *Server) Close() {
	s.moto.Kill()
	os.RemoveAll(s.dir)
}
