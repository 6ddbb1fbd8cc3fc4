package cdc

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// TestOnPostgreSQL18 runs the other tests again, on the server that pgtest then finds first on the PATH.
func TestOnPostgreSQL18(t *testing.T) {
	tier.Integration(t, "needs PostgreSQL 18")
	if _, err := exec.LookPath("micromamba"); err != nil {
		kafkatest.Require(t, "PostgreSQL 18 is installed with micromamba: "+err.Error())
	}
	install := exec.CommandContext(t.Context(), "../internal/pgtest/install18.sh")
	install.Stderr = t.Output()
	programs, err := install.Output()
	require.NoError(t, err)
	tests := exec.CommandContext(t.Context(), os.Args[0], "-test.skip=^"+t.Name()+"$")
	tests.Env = append(os.Environ(), "PATH="+strings.TrimSpace(string(programs))+string(os.PathListSeparator)+os.Getenv("PATH"))
	output, err := tests.CombinedOutput()
	require.NoError(t, err, "%s", output)
}
