//go:build unix

package program

import (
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
