package schema

import (
	"context"
	"errors"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// TestMain makes the test binary act as a job when it is run with a describe request.
func TestMain(m *testing.M) {
	if os.Getenv(describe.Request) == "" {
		os.Exit(m.Run())
	}
	flag.CommandLine = flag.NewFlagSet("payments", flag.ContinueOnError)
	errText := flag.String("registry", "", "error that the fake registry returns")
	stream.Main(func() *stream.Topology {
		top := stream.New("payments")
		top.Stream(stream.NewTopic("in", serde.String, serde.String)).
			To(stream.NewTopic("out", serde.String, serde.Serde[string](fakeRegistrySerde{serde.String, *errText})))
		return top
	})
}

// fakeRegistrySerde simulates a serde that uses a schema registry.
type fakeRegistrySerde struct {
	serde.Serde[string]
	errText string
}

func (r fakeRegistrySerde) Prepare(_ context.Context, u serde.Use) error {
	switch {
	case !u.Dry:
		return errors.New("a check must not change anything")
	case r.errText != "":
		return errors.New(r.errText)
	}
	return nil
}

func TestCheck(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	run := func(args ...string) (string, error) {
		var out strings.Builder
		cmd := Command()
		cmd.SetArgs(append([]string{"check", self}, args...))
		cmd.SetOut(&out)
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	out, err := run()
	require.NoError(t, err)
	require.Equal(t, "schemas are compatible: out\n", out)
	_, err = run("--", "-registry", "the field total has no default")
	require.ErrorContains(t, err, "sink out: the field total has no default")
}
