package streamruntest

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCleanupWaitsForTheChildrenOfAKilledProcess(t *testing.T) {
	const script = `(while kill -0 $$; do sleep 0.1; done; touch "$0") >/dev/null 2>&1 & echo started; wait`
	written := filepath.Join(t.TempDir(), "written")
	t.Run("launch", func(t *testing.T) {
		p := Launch(t, exec.Command("sh", "-c", script, written))
		p.AwaitOutput(t, &p.Out, `(started)`)
	})
	require.FileExists(t, written)
}
