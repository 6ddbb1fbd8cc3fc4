package kafkatest

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/sys/process"
)

//go:embed kafka/kafka.sh kafka/pom.xml
var scripts embed.FS

// scriptTimeout bounds one call of kafka.sh. A start takes seconds, but the first one ever also fetches the jars.
const scriptTimeout = 5 * time.Minute

// A site is the working directory of a broker or cluster, with the guard process that cleans it up.
type site struct {
	home string // holds kafka.sh, pom.xml, the lock file and Kafka's own directory

	guardStdin io.Closer // closing it triggers the cleanup
	guard      *exec.Cmd
	closeOnce  sync.Once
}

func newSite(version string, nodes int) (*site, error) {
	home, err := unpack(version)
	if err != nil {
		return nil, fmt.Errorf("kafkatest: unpack the broker's scripts: %w", err)
	}
	s := &site{home: home}
	if err := s.reservePorts(nodes); err != nil {
		os.RemoveAll(home)
		return nil, fmt.Errorf("kafkatest: %w", err)
	}
	if err := s.startGuard(); err != nil {
		os.RemoveAll(home)
		return nil, fmt.Errorf("kafkatest: start the broker's guard: %w", err)
	}
	return s, nil
}

// reservePorts writes the file from which kafka.sh takes its ports. They stay reserved while a broker starts or is down.
func (s *site) reservePorts(nodes int) error {
	const listeners = 3 // for clients, other brokers and the controller
	var text []byte
	for range listeners * nodes {
		n, err := port.Reserve()
		if err != nil {
			return err
		}
		text = fmt.Appendln(text, n)
	}
	return os.WriteFile(filepath.Join(s.home, "ports"), text, 0o600)
}

// kafka returns the directory that holds the broker or cluster data.
func (s *site) kafka() string { return filepath.Join(s.home, "broker") }

var versionInPOM = regexp.MustCompile(`(<kafka\.version>)[^<]*`)

// unpack writes the scripts to a new temporary directory, so that they can be run from any package and module.
func unpack(version string) (string, error) {
	home, err := os.MkdirTemp("", "weir-kafka-")
	if err != nil {
		return "", err
	}
	for _, name := range []string{"kafka.sh", "pom.xml"} {
		text, err := scripts.ReadFile("kafka/" + name)
		if version != "" {
			text = versionInPOM.ReplaceAll(text, []byte("${1}"+version))
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(home, name), text, 0o600)
		}
		if err != nil {
			os.RemoveAll(home)
			return "", err
		}
	}
	return home, nil
}

// Tool runs one of Kafka's command-line tools, named by its class ("TopicCommand", "GetOffsetShell", ...), and returns
// what it wrote to standard output. It does not add --bootstrap-server.
func (s *site) Tool(args ...string) (string, error) {
	return run("bash", append([]string{filepath.Join(s.home, "kafka.sh"), "tool"}, args...)...)
}

// locked runs a kafka.sh command under the lock shared with the guard. If this process dies during a start, the guard
// waits for the start to finish and then kills the broker. flock -o stops the broker from inheriting the lock.
func (s *site) locked(verb, dir string, args ...string) (string, error) {
	argv := append([]string{"-o", filepath.Join(s.home, "lock"), "env", "KAFKA_PORTS=" + filepath.Join(s.home, "ports"),
		"bash", filepath.Join(s.home, "kafka.sh"), verb, "--dir", dir}, args...)
	return run("flock", argv...)
}

func run(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), scriptTimeout)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := process.Run(cmd); err != nil {
		err = errors.Join(err, ctx.Err())
		return "", fmt.Errorf("kafkatest: %s %s: %w\n%s", name, strings.Join(args, " "), err, stderr.String())
	}
	return strings.TrimSpace(stdout.String()), nil
}
