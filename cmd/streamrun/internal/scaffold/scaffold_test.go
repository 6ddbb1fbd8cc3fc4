package scaffold

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"github.com/weirstream/weir/internal/sys/version"
)

// These tests run the real go command on a miniature of Weir. internal/test/suite/manual runs streamrun init on Weir itself.
const weir = version.Module

var (
	template = fstest.MapFS{"main.go": {Data: []byte("package main\nimport _ \"" + weir + "/stream\"\nfunc main() { print(\"starter\") }\n")}}
	trimmed  = Build{Module: debug.Module{Path: weir, Version: "v0.0.0-20260101000000-0123456789ab"}, SourceFile: weir + "/cmd/a.go"}
	released = Build{Module: debug.Module{Path: weir, Version: "v0.3.0", Sum: "h1:x"}, GoVersion: runtime.Version()}
)

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
}

// newClone creates a clone, and continues the test offline in an empty directory outside of it.
func newClone(t *testing.T) string {
	clone := filepath.Join(t.TempDir(), "ann's (new) clone")
	writeFiles(t, clone, map[string]string{
		"go.mod":          "module " + weir + "\ngo 1.24.0\n",
		"go.sum":          "",
		"go.work":         "go 1.24.0\ntoolchain go1.24.1\nuse (\n.\n./postgres\n)\n",
		"stream/a.go":     "package stream\n",
		"postgres/go.mod": "module " + weir + "/postgres\ngo 1.24.0\nrequire " + weir + " v0.3.0\n",
		"postgres/a.go":   "package postgres\n",
	})
	t.Chdir(t.TempDir())
	for name, value := range map[string]string{"GOPROXY": "off", "GONOPROXY": "none", "GOSUMDB": "off", "GOWORK": "", "GOTOOLCHAIN": "local"} {
		t.Setenv(name, value)
	}
	return clone
}

func create(t *testing.T, clone, dir string, build Build) error {
	l, err := FindLibrary(clone, dir, build)
	if err != nil {
		return err
	}
	if _, err := Write(dir, template, l); err != nil {
		return err
	}
	return Tidy(t.Context(), dir, l, t.Output())
}

func runGo(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestJobRunsUnderTheNameOfItsDirectory(t *testing.T) {
	require.NoError(t, create(t, newClone(t), "jobs/My Shop", trimmed))
	require.Equal(t, "my-shop", runGo(t, "jobs/My Shop", "run", "."))
	require.Contains(t, runGo(t, "jobs/My Shop", "mod", "edit", "-print"), "go 1.24.0\n\ntoolchain go1.24.1\n")
	require.NoFileExists(t, "jobs/My Shop/go.work")
}

func TestAnyDirectoryNameGivesAValidModule(t *testing.T) {
	clone := newClone(t)
	for dir, name := range map[string]string{
		"runtime": "runtime", "all": "all", "vendor": "vendor", "v1": "v1-job", "aux": "aux-job", "店": "job", `-a"b.go`: "a-b-go",
		".hidden": "hidden", strings.Repeat("x", 250): strings.Repeat("x", maxNameLength),
	} {
		require.NoError(t, create(t, clone, dir, trimmed), dir)
		require.Contains(t, runGo(t, dir, "list", "-deps", modulePrefix+name), weir+"/stream\n", dir)
	}
}

func TestJobCanImportANestedModule(t *testing.T) {
	require.NoError(t, create(t, newClone(t), ".", trimmed))
	writeFiles(t, ".", map[string]string{"sink.go": "package main\nimport _ \"" + weir + "/postgres\"\n"})
	runGo(t, ".", "mod", "tidy")
	require.Contains(t, runGo(t, ".", "list", "-deps"), weir+"/postgres\n")
}

func TestJobInsideTheCloneHasItsOwnWorkspace(t *testing.T) {
	clone := newClone(t)
	dir := filepath.Join(clone, "jobs", "shop")
	require.NoError(t, create(t, "", dir, trimmed))
	require.Contains(t, runGo(t, dir, "list", "-deps"), "example.com/shop\n")
	require.NotContains(t, runGo(t, clone, "list", "-m"), "shop")
}

func TestDownloadedStreamrunRequiresItsOwnVersion(t *testing.T) {
	clone, proxy := newClone(t), t.TempDir()
	var archive bytes.Buffer
	require.NoError(t, zip.CreateFromDir(&archive, module.Version{Path: weir, Version: "v0.3.0"}, clone))
	writeFiles(t, filepath.Join(proxy, weir, "@v"), map[string]string{
		"v0.3.0.zip": archive.String(), "v0.3.0.mod": "module " + weir + "\ngo 1.24.0\n", "v0.3.0.info": `{"Version":"v0.3.0"}`,
	})
	t.Setenv("GOPROXY", "file://"+proxy)
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOFLAGS", "-modcacherw")
	build := released
	build.SourceFile = filepath.Join(clone, "stream", "a.go") // the module cache looks like a clone

	require.NoError(t, create(t, "", "shop", build))
	require.Equal(t, weir+" v0.3.0\n", runGo(t, "shop", "list", "-f", "{{.Module}}", weir+"/stream"))
}

func TestLibraryPrecedence(t *testing.T) {
	named, current, source := newClone(t), newClone(t), newClone(t)
	untrimmed := Build{SourceFile: filepath.Join(source, "stream", "a.go")}
	cloneFor := func(flag string, build Build) string {
		l, err := FindLibrary(flag, t.TempDir(), build)
		require.NoError(t, err)
		return l.clone
	}
	_, err := FindLibrary("", "shop", trimmed)
	require.ErrorContains(t, err, "name the clone with --weir")
	require.ErrorContains(t, err, "run streamrun init in the clone")
	require.Equal(t, source, cloneFor("", untrimmed))

	t.Chdir(filepath.Join(current, "postgres"))
	for _, build := range []Build{trimmed, untrimmed, released} {
		require.Equal(t, current, cloneFor("", build))
		require.Equal(t, current, cloneFor("..", build))
		require.Equal(t, named, cloneFor(named, build))
	}
}

func TestUnusableCloneCreatesNothing(t *testing.T) {
	clone := newClone(t)
	require.ErrorContains(t, create(t, filepath.Join(clone, "postgres"), "shop", trimmed), "name the root directory of a clone")
	for _, work := range []string{"", "use ("} {
		writeFiles(t, clone, map[string]string{"go.work": work})
		require.ErrorContains(t, create(t, clone, "shop", trimmed), "go.work")
	}
	require.NoDirExists(t, "shop")
}

func TestExistingFilesAreNeverChanged(t *testing.T) {
	clone := newClone(t)
	writeFiles(t, ".", map[string]string{"shop/main.go": "mine", "repository/.git/HEAD": ""})
	for _, dir := range []string{"shop", "shop/main.go", "shop/main.go/sub", "missing/../shop"} {
		require.ErrorContains(t, create(t, clone, dir, trimmed), "name a new or empty directory", dir)
	}
	require.ErrorIs(t, writeNewFile("shop/main.go", nil), os.ErrExist)
	text, err := os.ReadFile("shop/main.go")
	require.NoError(t, err)
	require.Equal(t, "mine", string(text))
	require.NoFileExists(t, "shop/go.mod")
	require.NoError(t, create(t, clone, "repository", trimmed))
}

func TestJobCanBeCompletedAfterTidyHasFailed(t *testing.T) {
	clone, path := newClone(t), os.Getenv("PATH")
	t.Setenv("PATH", t.TempDir())
	require.ErrorContains(t, create(t, clone, "shop", trimmed), "run go mod tidy in ")
	t.Setenv("PATH", path)
	runGo(t, "shop", "mod", "tidy")
	require.Contains(t, runGo(t, "shop", "list", "-deps"), weir+"/stream\n")
}

func TestFirstReleaseOfGoBuild(t *testing.T) {
	for _, build := range []string{"go1.27.3", "go1.27.3 X:jsonv2", "go1.27.3-custom", "devel go1.27-0123abcd Thu Jan 1"} {
		require.Equal(t, "1.27.0", firstRelease(build), build)
	}
}
