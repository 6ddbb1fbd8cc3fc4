package static

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgramsCompileOnlyTheClientsThatTheyImport(t *testing.T) {
	const root = "github.com/weirstream/weir"
	clients := map[string]string{
		root + "/bridge/nats": "github.com/nats-io/", root + "/bridge/rabbitmq": "github.com/rabbitmq/",
		root + "/bridge/sqs": "aws-sdk-go-v2/service/sqs", root + "/bridge/sns": "aws-sdk-go-v2/service/sns",
		root + "/bridge/eventbridge": "aws-sdk-go-v2/service/eventbridge", root + "/bridge/pulsar": "github.com/apache/pulsar-client-go",
	}
	imports := [][]string{
		{root + "/bridge", root + "/bridge/kafka", root + "/stream", root + "/streamtest", root + "/event/...", root + "/cmd/streamrun"},
	}
	for bridge := range clients {
		imports = append(imports, []string{bridge})
	}
	for _, packages := range imports {
		var stderr strings.Builder
		list := exec.CommandContext(t.Context(), "go", append([]string{"list", "-deps"}, packages...)...)
		list.Stderr = &stderr
		compiled, err := list.Output()
		require.NoError(t, err, stderr.String())
		for bridge, client := range clients {
			require.Equal(t, packages[0] == bridge, strings.Contains(string(compiled), client), "whether %s compiles %s", packages, client)
		}
		require.Equal(t, strings.HasPrefix(clients[packages[0]], "aws"), strings.Contains(string(compiled), "github.com/aws/"), packages)
		require.False(t, strings.Contains(string(compiled), "github.com/jackc/"), "%s compiles a PostgreSQL client", packages)
	}
}

func TestOnlyItsOwnModuleDownloadsThePulsarClient(t *testing.T) {
	for _, name := range []string{"go.sum", "bridge/go.sum"} {
		sums, err := os.ReadFile("../../../../../" + name)
		require.NoError(t, err)
		require.False(t, strings.Contains(string(sums), "pulsar"), name)
	}
}
