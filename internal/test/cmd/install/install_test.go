//weir:integration
package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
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

// newRepository returns a repository without a release.
func newRepository(t *testing.T) repository {
	t.Parallel()
	r := repository{t, t.TempDir()}
	r.git("init", "--quiet", "--initial-branch", "main")
	r.git("config", "user.name", "test")
	r.git("config", "user.email", "test@example.com")
	r.git("config", "tag.gpgSign", "false")
	r.write("go.work", "go 1.27.0\n\nuse (\n\t.\n\t./postgres\n\t./streamsql\n)\n\n// why\nreplace "+rootModule+" v0.0.0 => ./\n")
	r.write("go.mod", "module "+rootModule+"\n\ngo 1.27.0\n")
	r.write("stream/stream.go", "package stream\n\nconst Retries = 1\n")
	r.write("cmd/streamrun/main.go", "package main\n\nfunc main() {}\n")
	r.write("postgres/go.mod", "module "+rootModule+"/postgres\n\ngo 1.27.0\n\nrequire "+rootModule+" v0.0.0\n")
	r.write("postgres/postgres.go", "package postgres\n\nimport _ \""+rootModule+"/stream\"\n")
	r.write("postgres/cmd/weir-relay/main.go", "package main\n\nimport _ \""+rootModule+"/postgres\"\n\nfunc main() {}\n")
	r.write("streamsql/go.mod", "module "+rootModule+"/streamsql\n\ngo 1.27.0\n\nrequire "+rootModule+" v0.0.0\n")
	r.write("streamsql/streamsql.go", "package streamsql\n\nimport _ \""+rootModule+"/stream\"\n")
	r.write("streamsql/cmd/weir-sql/main.go", "package main\n\nimport _ \""+rootModule+"/streamsql\"\n\nfunc main() {}\n")
	r.commit()
	return r
}

func (r repository) git(args ...string) string {
	r.Helper()
	env := []string{"GIT_CONFIG_GLOBAL=" + os.DevNull}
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

func (r repository) release(version string) error {
	return release(r.Context(), r.dir, version, io.Discard)
}

func (r repository) check() error { return check(r.Context(), r.dir, io.Discard) }

func (r repository) pin() {
	r.Helper()
	require.NoError(r, pin(r.Context(), r.dir, io.Discard))
}

func TestLatestCommandHasTheLibraryOfItsCommit(t *testing.T) {
	r := newRepository(t)
	r.write("streamsql/cmd/weir-sql/main.go",
		"package main\n\nimport \"fmt\"\nimport \""+rootModule+"/stream\"\n\nfunc main() { fmt.Print(stream.Retries) }\n")
	r.commit()
	r.pin()
	r.write("stream/stream.go", "package stream\n\nconst Retries = 2\n")
	r.commit()
	require.ErrorContains(t, r.check(), "run make pin-modules", "the older library compiles, but is not the tested one")
	r.pin()

	r.git("reset", "--quiet", "--soft", "HEAD~2") // a squash
	r.commit()
	require.ErrorContains(t, r.check(), "which is not in this branch; run make pin-modules")
	r.pin()

	h, err := newLocalHost(t.Context(), r.dir)
	require.NoError(t, err)
	defer h.close()
	_, err = h.goIn(t.Context(), h.temp, "install", rootModule+"/streamsql/cmd/weir-sql@latest")
	require.NoError(t, err)
	retries, err := command(t.Context(), h.temp, nil, filepath.Join(h.bin(), "weir-sql"))
	require.NoError(t, err)
	require.Equal(t, "2", retries)
}

func TestReleaseMakesModulesInstallable(t *testing.T) {
	r := newRepository(t)
	const required = "v0.77.1"
	require.NoError(t, r.release(required))
	require.Equal(t, "postgres/v0.77.1\nstreamsql/v0.77.1\nv0.77.1", r.git("tag", "--points-at", "main"))
	require.Equal(t, "test release: v0.77.1\ntest change", r.git("log", "--format=%an %s"))
	require.Regexp(t, `// why\nreplace \S+ v0.77.1 => \./$`, r.git("show", "HEAD:go.work"))
	require.Contains(t, r.git("show", "HEAD:postgres/go.sum"), required)

	require.NoError(t, tidy(t.Context(), r.dir))
	require.Empty(t, r.git("status", "--porcelain"), "a release must be tidy")

	// A fresh clone with a detached HEAD, no local branch and no tags, as CI systems create.
	clone := repository{t, t.TempDir()}
	clone.git("clone", "--quiet", "--no-tags", r.dir, ".")
	clone.git("checkout", "--quiet", "--detach")
	clone.git("branch", "--delete", "main")
	require.NoError(t, clone.check())
	require.ErrorContains(t, clone.release("v0.77.0"), "not later than release v0.77.1")
	_, err := command(t.Context(), clone.dir, []string{"GOPROXY=off", "GOWORK="}, "go", "-C", "postgres", "list", "-m", "all")
	require.NoError(t, err, "the workspace must not need the published version")

	cache, err := command(t.Context(), r.dir, nil, "go", "env", "GOMODCACHE")
	require.NoError(t, err)
	stored, err := filepath.Glob(filepath.Join(cache, "cache", "download", rootModule, "@v", "*"+required+"*"))
	require.NoError(t, err)
	require.Empty(t, stored, "the shared module cache must not be written")
}

func TestCheckInstallsUnreleasedCommit(t *testing.T) {
	r := newRepository(t)
	require.NoError(t, r.release("v0.1.0"))
	r.write("added/added.go", "package added\n\nconst New = 1\n")
	r.write("postgres/added.go", "package postgres\n\nimport \""+rootModule+"/added\"\n\nconst New = added.New\n")
	r.commit()
	require.ErrorContains(t, r.check(), "added/added.go has changed since; run make pin-modules")
	r.pin()
	r.write("added/added_test.go", "package added\n")
	r.write("streamsql/added.go", "package streamsql\n")
	r.commit()
	before := r.git("show-ref")
	r.pin()
	require.NoError(t, r.check())
	require.Equal(t, before, r.git("show-ref"), "no module imports what has changed")

	r.write("added/added.go", "package added\n")
	r.commit()
	before = r.git("show-ref")
	require.ErrorContains(t, r.release("v0.2.0"), "undefined: added.New")
	require.Equal(t, before, r.git("show-ref"), "a failed release must leave no commit or tag")
	require.Empty(t, r.git("status", "--porcelain"))
}

func TestNestedModuleMayRequireAnother(t *testing.T) {
	r := newRepository(t)
	work := strings.Replace(r.git("show", "HEAD:go.work"), "./postgres", "./postgres/extra\n\t./postgres", 1)
	r.write("go.work", work+"\n\nreplace "+rootModule+"/postgres v0.0.0 => ./postgres\n")
	r.write("postgres/extra/go.mod", "module "+rootModule+"/postgres/extra\n\ngo 1.27.0\n\nrequire "+rootModule+"/postgres v0.0.0\n")
	r.write("postgres/extra/extra.go", "package extra\n\nimport _ \""+rootModule+"/postgres\"\n")
	require.NoError(t, tidy(t.Context(), r.dir))
	r.commit()
	require.NoError(t, r.release("v0.1.0"))
	require.NoError(t, r.release("v0.2.0"))
	sums := r.git("show", "postgres/extra/v0.2.0:postgres/extra/go.sum")
	require.Contains(t, sums, rootModule+"/postgres v0.2.0 ")
	require.NotContains(t, sums, "v0.1.0")

	r.write("postgres/added.go", "package postgres\n")
	r.commit()
	require.ErrorContains(t, r.check(), "postgres/extra/go.mod requires v0.2.0, but postgres/added.go has changed")
	r.pin()
	require.NoError(t, r.check())
}

func TestReleaseRejectsVersionThatIsInvalidOrTooOld(t *testing.T) {
	r := newRepository(t)
	for _, version := range []string{"", "1.0.0", "v1.2", "v2.0.0", "v1.0.0+build"} {
		require.ErrorContains(t, r.release(version), "invalid version")
	}
	r.git("tag", "postgres/v0.3.0")
	require.ErrorContains(t, r.release("v0.3.0"), "not later than release postgres/v0.3.0")
}

func TestReleaseRejectsCodeThatIsNotOnMain(t *testing.T) {
	r := newRepository(t)
	r.git("switch", "--quiet", "--create", "feature")
	require.ErrorContains(t, r.release("v0.1.0"), "run git switch main")
	r.git("switch", "--quiet", "main")
	r.write("README.md", "text\n")
	require.ErrorContains(t, r.release("v0.1.0"), "commit or remove them:\n?? README.md")
	r.commit()
	require.NoError(t, r.release("v0.1.0"))
}

func TestCheckRejectsInconsistentModuleFiles(t *testing.T) {
	r := newRepository(t)
	r.write("postgres/go.sum", "example.com/unused v1.0.0 h1:"+strings.Repeat("A", 43)+"=\n")
	r.commit()
	require.ErrorContains(t, r.check(), "run make tidy-modules")
	require.NoError(t, tidy(t.Context(), r.dir))
	r.commit()
	r.pin()
	require.NoError(t, r.check())

	r.write("streamsql/go.mod", r.git("show", "HEAD:streamsql/go.mod")+"\nreplace "+rootModule+" => ..\n")
	work, _, _ := strings.Cut(r.git("show", "HEAD:go.work"), "// why")
	r.write("go.work", work)
	r.write("go.mod", r.git("show", "HEAD:go.mod")+"\nrequire example.com/shared v1.0.0\n")
	r.write("postgres/go.mod", r.git("show", "HEAD:postgres/go.mod")+"\nrequire example.com/shared v1.1.0\n")
	r.commit()
	err := r.check()
	require.ErrorContains(t, err, "streamsql/go.mod has a replace directive")
	require.ErrorContains(t, err, "go.work does not replace")
	require.ErrorContains(t, err, "requires example.com/shared@v1.1.0, but the root module requires v1.0.0")
}
