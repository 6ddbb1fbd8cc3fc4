package registry_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/stream"
)

// With describe.Request set, the test binary acts as a job.
func TestMain(m *testing.M) {
	if os.Getenv(describe.Request) == "" {
		os.Exit(m.Run())
	}
	stream.Main(func() *stream.Topology {
		client, err := sr.NewClient(sr.URLs(os.Getenv("REGISTRY")))
		if err != nil {
			panic(err)
		}
		return bills(registry.Open(client), stream.Fail())
	})
}

// TestCheckSchemas covers the check behind streamrun schema check, which must not register anything.
func TestCheckSchemas(t *testing.T) {
	s := newServer(t)
	t.Setenv("REGISTRY", s.addr)
	self, err := os.Executable()
	require.NoError(t, err)
	job, err := program.Open(t.Context(), self)
	require.NoError(t, err)
	found, err := job.CheckSchemas(t.Context())
	require.NoError(t, err)
	require.Equal(t, &describe.Schemas{Topics: []string{"orders", "billed"}}, found)
	require.False(t, s.SubjectExists("billed-value"))

	s.SeedSchema("billed-value", 1, 1, sr.Schema{Schema: `{"type":"record","name":"bill","fields":[{"name":"order","type":"string"}]}`})
	found, err = job.CheckSchemas(t.Context())
	require.NoError(t, err)
	require.Contains(t, found.Problem, "subject billed-value")
	require.Contains(t, found.Problem, "could not read values of version 1")
	require.Contains(t, found.Problem, "cents")

	s.stop()
	found, err = job.CheckSchemas(t.Context())
	require.NoError(t, err)
	require.Contains(t, found.Problem, "connection refused")
}
