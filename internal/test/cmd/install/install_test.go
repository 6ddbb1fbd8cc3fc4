//weir:integration
package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

// A repository is a small git repository with the layout of Weir's.
type repository struct {
	*testing.T
	dir string
}

// newRepository returns a repository whose nested module has a replace directive, and is therefore not installable.
func newRepository(t *testing.T) repository {
	tier.Integration(t, "runs git and the go command many times")
	t.Parallel()
	r := repository{t, t.TempDir()}
	r.git("init", "--quiet", "--initial-branch", "main")
	r.write("go.work", "go 1.27.0\n\nuse (\n\t.\n\t./postgres\n\t./streamsql\n)\n\n// why\nreplace "+rootModule+" v0.0.0 => ./\n")
	r.write("go.mod", "module "+rootModule+"\n\ngo 1.27.0\n")
	r.write("stream/stream.go", "package stream\n\nconst Retries = 1\n")
	r.write("cmd/streamrun/main.go", "package main\n\nfunc main() {}\n")
	r.write("postgres/go.mod", "module "+rootModule+"/postgres\n\ngo 1.27.0\n\n"+
		"require "+rootModule+" v0.0.0\n\nreplace "+rootModule+" => ..\n")
	r.write("postgres/postgres.go", "package postgres\n\nimport _ \""+rootModule+"/stream\"\n")
	r.write("postgres/cmd/weir-relay/main.go", "package main\n\nimport _ \""+rootModule+"/postgres\"\n\nfunc main() {}\n")
	r.write("streamsql/go.mod", "module "+rootModule+"/streamsql\n\ngo 1.27.0\n\nrequire "+rootModule+" v0.0.0\n")
	r.write("streamsql/streamsql.go", "package streamsql\n\nimport _ \""+rootModule+"/stream\"\n")
	r.write("streamsql/cmd/weir-sql/main.go", "package main\n\nimport _ \""+rootModule+"/streamsql\"\n\nfunc main() {}\n")
	r.commit()
	return r
}

// clock gives each commit a later second, because pseudo-versions of one second are ordered by their hashes.
var clock atomic.Int64

func (r repository) git(args ...string) string {
	r.Helper()
	env := []string{"GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_AUTHOR_NAME=test", "GIT_COMMITTER_NAME=test", "EMAIL=test@example.com"}
	env = append(env, fmt.Sprintf("GIT_COMMITTER_DATE=%d +0000", 1_700_000_000+clock.Add(1)))
	out, err := command(r.Context(), r.dir, env, "git", args...)
	require.NoError(r, err)
	return out
}

func (r repository) write(name, text string) {
	r.Helper()
	name = filepath.Join(r.dir, name)
	require.NoError(r, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(r, os.WriteFile(name, []byte(text), 0o644))
}

func (r repository) commit() {
	r.Helper()
	r.git("add", "--all")
	r.git("commit", "--quiet", "--allow-empty", "--message", "change")
}

func (r repository) updateAndCommit() {
	r.Helper()
	require.NoError(r, update(r.Context(), r.dir, io.Discard))
	r.commit()
}

func (r repository) check(mainRevision string) error {
	return check(r.Context(), r.dir, mainRevision, io.Discard)
}

func TestUpdateMakesModulesInstallable(t *testing.T) {
	r := newRepository(t)
	require.ErrorContains(t, r.check("main"), "postgres/go.mod has a replace directive")
	required := r.git("rev-parse", "--short=12", "HEAD")
	r.updateAndCommit()
	require.Regexp(t, `// why\nreplace \S+ v0.0.0-\d+-`+required+` => \./$`, r.git("show", "HEAD:go.work"))
	require.Contains(t, r.git("show", "HEAD:postgres/go.sum"), required)

	require.NoError(t, update(t.Context(), r.dir, io.Discard))
	require.Empty(t, r.git("status", "--porcelain"), "a second update must change nothing")

	// A fresh clone with a detached HEAD and no local branch, as CI systems create.
	clone := repository{t, t.TempDir()}
	clone.git("clone", "--quiet", r.dir, ".")
	clone.git("checkout", "--quiet", "--detach")
	clone.git("branch", "--delete", "main")
	require.NoError(t, clone.check("main"))
	_, err := command(t.Context(), clone.dir, []string{"GOPROXY=off", "GOWORK="}, "go", "-C", "postgres", "list", "-m", "all")
	require.NoError(t, err, "the workspace must not need the published version")

	cache, err := command(t.Context(), r.dir, nil, "go", "env", "GOMODCACHE")
	require.NoError(t, err)
	stored, err := filepath.Glob(filepath.Join(cache, "cache", "download", rootModule, "@v", "*"+required+"*"))
	require.NoError(t, err)
	require.Empty(t, stored, "the shared module cache must not be written")
}

func TestCheckRejectsVersionThatIsTooOld(t *testing.T) {
	r := newRepository(t)
	r.updateAndCommit()
	r.write("stream/stream_test.go", "package stream\n")
	r.write("cmd/streamrun/main.go", "package main\n\nfunc main() { println() }\n")
	r.write("stream/stream.go", "package stream\n\nconst Retries = 2\n") // the old version still compiles
	r.commit()
	require.ErrorContains(t, r.check("main"), "which is too old: it lacks changes to stream/stream.go\n")
	r.updateAndCommit()
	require.NoError(t, r.check("main"))
}

func TestNestedModuleMayRequireAnother(t *testing.T) {
	r := newRepository(t)
	r.updateAndCommit()
	r.write("go.work", r.git("show", "HEAD:go.work")+"\n\nuse ./postgres/extra\n")
	r.write("postgres/extra/go.mod", "module "+rootModule+"/postgres/extra\n\ngo 1.27.0\n\nrequire "+rootModule+"/postgres v0.0.0\n")
	r.write("postgres/extra/extra.go", "package extra\n\nimport _ \""+rootModule+"/postgres\"\n")
	r.commit()
	r.updateAndCommit()
	r.write("postgres/added.go", "package postgres\n")
	r.commit()
	require.ErrorContains(t, r.check("main"), "which is too old: it lacks changes to postgres/added.go\n")
	r.updateAndCommit()
	require.NoError(t, r.check("main"))
}

func TestCheckRejectsVersionThatIsNotOnMain(t *testing.T) {
	r := newRepository(t)
	r.git("checkout", "--quiet", "-b", "feature")
	r.write("README.md", "text\n")
	r.commit()
	r.updateAndCommit()
	require.ErrorContains(t, r.check("main"), "which is not a commit of main")
	require.NoError(t, r.check("HEAD"), "a fast-forward would make it one")

	r.git("checkout", "--quiet", "main")
	r.git("merge", "--quiet", "--squash", "feature")
	r.commit()
	require.ErrorContains(t, r.check("main"), "which is not a commit of main")
}

func TestCheckRejectsInconsistentModuleFiles(t *testing.T) {
	r := newRepository(t)
	r.updateAndCommit()
	r.write("postgres/go.sum", "")
	r.commit()
	require.ErrorContains(t, r.check("main"), "go.mod or go.sum of postgres is out of date")

	work, _, _ := strings.Cut(r.git("show", "HEAD:go.work"), "// why")
	r.write("go.work", work)
	r.write("go.mod", r.git("show", "HEAD:go.mod")+"\nrequire example.com/shared v1.0.0\n")
	r.write("postgres/go.mod", r.git("show", "HEAD:postgres/go.mod")+"\nrequire example.com/shared v1.1.0\n")
	r.commit()
	err := r.check("main")
	require.ErrorContains(t, err, "go.work does not replace")
	require.ErrorContains(t, err, "requires example.com/shared@v1.1.0, but the root module requires v1.0.0")
}
