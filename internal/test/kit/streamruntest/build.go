// Package streamruntest builds and runs the streamrun binary for end-to-end tests.
package streamruntest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

// built is the output directory for binaries and job packages.
var built string

// Main is a TestMain that sets up the build directory. It applies the same build flags as streamrun build, so that all
// builds share Go's build cache.
func Main(m *testing.M) {
	os.Setenv("CGO_ENABLED", "0")
	os.Setenv("GOFLAGS", "-trimpath")
	if built = os.Getenv(tier.BinariesEnv); built != "" {
		os.Exit(m.Run())
	}
	var err error
	if built, err = os.MkdirTemp("", "streamrun-test-"); err != nil {
		panic(err)
	}
	code := m.Run()
	os.RemoveAll(built)
	os.Exit(code)
}

const module = "github.com/weirstream/weir"

// Build builds streamrun, once for all tests, and returns its path.
var Build = sync.OnceValues(func() (string, error) {
	return BuildOnce("streamrun", func(path string) error {
		return buildProgram(path, module+"/cmd/streamrun")
	})
})

// BuildSQL builds weir-sql next to streamrun, once for all tests, and returns its path.
var BuildSQL = sync.OnceValues(func() (string, error) {
	return BuildOnce("weir-sql", func(path string) error {
		return buildProgram(path, module+"/streamsql/cmd/weir-sql")
	})
})

// Service builds the example of an embedding service, once for all tests, and returns its path.
var Service = sync.OnceValues(func() (string, error) {
	return BuildOnce("service", func(path string) error { return buildProgram(path, module+"/examples/service") })
})

// Words builds the word count example as a job package, once for all tests, and returns its path.
var Words = sync.OnceValues(func() (string, error) {
	streamrun, err := Build()
	if err != nil {
		return "", err
	}
	return BuildOnce("words.job", func(path string) error {
		return Command(streamrun, "build", module+"/examples/wordcount", "-o", path)
	})
})

// Program builds the main package in a directory of the module, once for all tests, and returns its path.
func Program(t *testing.T, name, dir string) string {
	t.Helper()
	path, err := BuildOnce(name, func(path string) error { return buildProgram(path, module+"/"+dir) })
	require.NoError(t, err)
	return path
}

// buildProgram builds a package. It also reads the directories of its sources: go test does not see what a child process reads, and
// would reuse a cached result after they have changed.
func buildProgram(path, pkg string) error {
	if err := Command("go", "build", "-ldflags=-w", "-o", path, pkg); err != nil {
		return err
	}
	dirs, err := exec.Command("go", "list", "-deps", "-f", "{{if and .Module .Module.Main}}{{.Dir}}{{end}}", pkg).Output()
	if err != nil {
		return fmt.Errorf("list the sources of %s: %w", pkg, err)
	}
	for dir := range strings.Lines(string(dirs)) {
		if _, err := os.ReadDir(strings.TrimSuffix(dir, "\n")); err != nil {
			return err
		}
	}
	return nil
}

// BuildOnce builds a file unless a test of any package has built it during this run, and returns its path. It needs [Main].
func BuildOnce(name string, build func(path string) error) (string, error) {
	path := filepath.Join(built, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	lock, err := os.Create(path + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	return path, build(path)
}

// Root returns the root directory of the module under test.
func Root(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("no go.mod above the tests")
	return ""
}
