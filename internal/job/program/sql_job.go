package program

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sys/version"
)

const (
	sqlCommand   = "weir-sql" // the job binary of every SQL file
	hostPlatform = runtime.GOOS + "/" + runtime.GOARCH

	// maxSQL limits what is read of a SQL file, in bytes. weir-sql has a lower limit.
	maxSQL = 2 << 20
)

// SQL is the source of a SQL job.
type SQL struct {
	Name string `json:"name"` // of the file, without its directory
	Text string `json:"text"`
}

// A SourceError is a mistake in a SQL file. It starts with file:line.
type SourceError string

func (e SourceError) Error() string { return string(e) }

// IsSQL reports whether target is named like a SQL file, and is not a directory.
func IsSQL(target string) bool {
	info, err := os.Stat(target)
	return strings.EqualFold(filepath.Ext(target), ".sql") && (err != nil || !info.IsDir())
}

// Environ returns the environment in which the job binary must run, with the given variables added.
func (p *Program) Environ(more ...string) []string {
	env := slices.Concat(os.Environ(), p.sqlEnv, more)
	if p.sql != nil {
		env = append(env, version.SQLFile+"="+p.sqlPath())
	}
	if p.Job != nil && p.Job.Embedded {
		env = append(env, describe.CheckBrokers+"=1")
	}
	return env
}

// DisconnectDatabases sets tablehooks.NoDatabases, also for the SQL in a Go program. hasFiles says that files supply the source tables.
func (p *Program) DisconnectDatabases(ctx context.Context, hasFiles bool, args []string) (err error) {
	p.sqlEnv = append(p.sqlEnv, tablehooks.NoDatabases+"=1")
	if hasFiles {
		p.sqlEnv = append(p.sqlEnv, tablehooks.NoCapture+"=1")
	}
	if len(p.Job.Topology.Databases()) > 0 {
		p.Job, err = p.describe(ctx, describeTimeout, args)
	}
	return err
}

// UseJSONRows makes the views of a SQL job write JSON rows whatever their formats, and optionally makes its tables read them. It leaves
// other jobs unchanged.
func (p *Program) UseJSONRows(ctx context.Context, tables bool, args []string) (err error) {
	if p.sql == nil {
		return nil
	}
	p.sqlEnv = append(p.sqlEnv, version.SQLJSONViews+"=1")
	if tables {
		p.sqlEnv = append(p.sqlEnv, version.SQLJSONTables+"=1")
	}
	p.Job, err = p.describe(ctx, describeTimeout, args)
	return err
}

// sqlPath has a directory of its own, because an extracted binary may have the same name.
func (p *Program) sqlPath() string {
	return filepath.Join(p.tempDir, "sql source", filepath.Base(p.sql.Name))
}

func (p *Program) openSQL(target string) error {
	f, err := os.Open(target)
	if err != nil {
		return fmt.Errorf("cannot read the SQL job: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxSQL+1))
	switch {
	case err != nil:
		return fmt.Errorf("cannot read the SQL job: %w", err)
	case len(text) > maxSQL:
		return fmt.Errorf("%s has more than %d bytes, which is too large for a SQL job; split it into several jobs", target, maxSQL)
	}
	if p.Path, err = findSQLCommand(hostPlatform); err != nil {
		return fmt.Errorf("cannot open %s: %w", target, err)
	}
	if p.tempDir, err = os.MkdirTemp("", "streamrun-job-"); err != nil {
		return err
	}
	return p.useSQL(&SQL{Name: filepath.Base(target), Text: string(text)})
}

// useSQL gives the job binary a copy of the source, if there is one, so that an instance which restarts after an edit runs the same job.
func (p *Program) useSQL(source *SQL) error {
	if p.sql = source; source == nil {
		return nil
	}
	return errors.Join(os.Mkdir(filepath.Dir(p.sqlPath()), 0o700), os.WriteFile(p.sqlPath(), []byte(source.Text), 0o600))
}

// sourceName returns the path of the SQL file that the user has given, or its name in a job package.
func (p *Program) sourceName() string {
	if IsSQL(p.Name) {
		return p.Name
	}
	return p.sql.Name
}

// findSQLCommand looks for the weir-sql of a platform next to this executable, and then on PATH.
func findSQLCommand(platform string) (string, error) {
	name, advice := sqlCommand, remedy.List(
		"copy it there from the release archive",
		"run go install ./streamsql/cmd/weir-sql in a clone of Weir",
	)
	if platform != hostPlatform {
		name += "-" + strings.ReplaceAll(platform, "/", "-")
		advice = "; copy weir-sql there from the release archive for " + platform + ", under that name"
	}
	candidates := []string{name}
	if self, err := os.Executable(); err == nil {
		resolved, _ := filepath.EvalSymlinks(self)
		candidates = []string{filepath.Join(filepath.Dir(cmp.Or(resolved, self)), name), name}
	}
	for _, candidate := range candidates {
		if path, err := exec.LookPath(candidate); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("the program %s is neither next to streamrun nor on PATH%s", name, advice)
}

// PackSQL writes a job package with a SQL file and the weir-sql of each platform. Unless out is set, it is named after the application.
func PackSQL(ctx context.Context, target, out string, platforms []string) (m *Manifest, file string, err error) {
	p, err := Open(ctx, target)
	if err != nil {
		return nil, "", err
	}
	defer p.Close()
	binaries := map[string]string{}
	for _, platform := range platforms {
		if binaries[platform], err = findSQLCommand(platform); err == nil {
			err = checkSQLCommand(binaries[platform], platform, p.Job)
		}
		if err != nil {
			return nil, "", fmt.Errorf("cannot build %s for %s: %w", target, platform, err)
		}
	}
	m, file = &Manifest{Format: describe.Format, Job: *p.Job, SQL: p.sql}, cmp.Or(out, p.Job.Topology.App+Extension)
	return m, file, m.create(file, binaries)
}

// checkSQLCommand verifies that a binary is for the platform, and of the version that has described the job.
func checkSQLCommand(path, platform string, job *describe.Job) error {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return err
	}
	has := func(key, value string) bool {
		return slices.Contains(info.Settings, debug.BuildSetting{Key: key, Value: value})
	}
	goos, arch, _ := strings.Cut(platform, "/")
	if !has("GOOS", goos) || !has("GOARCH", arch) || info.Main.Path != job.Module || info.Main.Version != job.Version {
		return fmt.Errorf("%s is not weir-sql %s for the target platform; replace that file with a weir-sql for that platform, "+
			"from the same version of Weir as the weir-sql of this machine", path, job.Version)
	}
	return nil
}
