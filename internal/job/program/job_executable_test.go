//go:build unix

package program

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
)

func TestJobIsDescribedWhileAnotherProcessHoldsItsOutput(t *testing.T) {
	lifetime := filepath.Join(t.TempDir(), "lifetime")
	require.NoError(t, os.WriteFile(lifetime, nil, 0o600))
	const script = `while [ -e "$0" ]; do sleep 0.1; done & echo '{"format": 1, "topology": {"app": "shop"}}'`
	p := &Program{Path: "/bin/sh", Name: "shop", Job: &describe.Job{}}
	job, err := p.describe(t.Context(), time.Minute, []string{"-c", script, lifetime})
	require.NoError(t, err)
	require.Equal(t, "shop", job.Topology.App)
}

func TestDescribeReportsTheFailureOfTheBinary(t *testing.T) {
	const mistake = `weir-failure {"message": "no column a", "line": 3, "column": 8}` + "\nany other wording\n"
	for _, c := range []struct {
		name, target, stderr, want string
		isInSource                 bool
	}{
		{"mistake", "jobs/shop.sql", mistake, "jobs/shop.sql:3:8: no column a", true},
		{"mistake in a package", "jobs/shop.job", mistake, "shop.sql:3:8: no column a", true},
		{"mistake, older binary", "jobs/shop.sql", "shop.sql:3:8: no column a\n", "jobs/shop.sql:3:8: no column a", true},
		{"other failure", "jobs/shop.sql", "earlier output\n" + `weir-failure {"message": "shop.sql: too large"}` + "\nshop.sql: too large\n",
			"cannot get the job description from jobs/shop.sql:\nearlier output\nshop.sql: too large", false},
		{"no output", "jobs/shop.sql", "", "cannot get the job description from jobs/shop.sql:\nexit status 78", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := &Program{Path: "/bin/sh", Name: c.target, sql: &SQL{Name: "shop.sql"}}
			_, err := p.describe(t.Context(), time.Minute, []string{"-c", `printf %s "$0" >&2; exit 78`, c.stderr})
			require.EqualError(t, err, c.want)
			_, isInSource := errors.AsType[SourceError](err)
			require.Equal(t, c.isInSource, isInSource)
		})
	}
}
