package commands

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const repository = "../../../.."

func TestUsersOfStreamNeitherCompileNorDownloadTheParser(t *testing.T) {
	const root, sqlOnly = "github.com/weirstream/weir", `sqlc-dev/oliphant|weir/streamsql`
	compiled := func(packages ...string) string {
		out, err := exec.CommandContext(t.Context(), "go", append([]string{"list", "-deps"}, packages...)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	require.Contains(t, compiled(root+"/streamsql"), "sqlc-dev/oliphant")
	require.NotRegexp(t, `jackc|weir/(postgres|registry)`, read(t, filepath.Join(repository, "go.mod")))
	require.NotRegexp(t, sqlOnly+"|jackc", compiled(root+"/stream", root+"/streamtest", root+"/event/...", root+"/cmd/streamrun"))
	for _, module := range []string{".", "bridge", "postgres", "registry", "s3"} {
		for _, file := range []string{"go.mod", "go.sum"} {
			require.NotRegexp(t, sqlOnly, read(t, filepath.Join(repository, module, file)), "%s of module %s", file, module)
		}
	}
}
