//go:build unix

package program

import (
	"encoding/json"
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

// 610407de.json is the description that a job prints with the library of that commit. Never regenerate it.
func TestBinaryAndPackageAreAcceptedOnlyWithOperatorProperties(t *testing.T) {
	for file, isAccepted := range map[string]bool{"testdata/610407de.json": true, "testdata/without_properties.json": false} {
		p := &Program{Path: "/bin/sh", Name: "shop", Job: &describe.Job{}}
		_, binaryErr := p.describe(t.Context(), time.Minute, []string{"-c", `cat "$0"`, file})

		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var job describe.Job
		require.NoError(t, json.Unmarshal(text, &job))
		archive := filepath.Join(t.TempDir(), "shop.job")
		_, err = Write(archive, job, map[string]string{hostPlatform: file})
		require.NoError(t, err)
		_, packageErr := Read(archive)

		for _, err := range []error{binaryErr, packageErr} {
			if isAccepted {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "shop")
				require.ErrorContains(t, err, "too old for this streamrun")
				require.ErrorContains(t, err, "rebuild the job with this version of Weir")
			}
		}
	}
}

func TestDescribeReportsTheFailureOfTheBinary(t *testing.T) {
	const mistake = `weir-failure {"message": "no column a", "line": 3, "column": 8}` + "\nany other wording\n"
	for _, c := range []struct {
		name, target, stderr, want string
		isInSource                 bool
	}{
		{"mistake", "jobs/shop.sql", mistake, "jobs/shop.sql:3:8: no column a", true},
		{"mistake in a package", "jobs/shop.job", mistake, "shop.sql:3:8: no column a", true},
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
