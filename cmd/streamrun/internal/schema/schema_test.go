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

// TestMain makes the program of the tests a job, if it is asked what it is.
func TestMain(m *testing.M) {
	if os.Getenv(describe.Request) == "" {
		os.Exit(m.Run())
	}
	flag.CommandLine = flag.NewFlagSet("payments", flag.ContinueOnError)
	says := flag.String("registry", "", "what the registry says")
	stream.Main(func() *stream.Topology {
		top := stream.New("payments")
		top.Stream(stream.NewTopic("in", serde.String, serde.String)).
			To(stream.NewTopic("out", serde.String, serde.Serde[string](registered{serde.String, *says})))
		return top
	})
}

// A registered serde stands for one with a schema.
type registered struct {
	serde.Serde[string]
	says string
}

func (r registered) Prepare(_ context.Context, u serde.Use) error {
	switch {
	case !u.Dry:
		return errors.New("a check must not change anything")
	case r.says != "":
		return errors.New(r.says)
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
	require.Equal(t, "the schemas fit: out\n", out)
	_, err = run("--", "-registry", "the field total has no default")
	require.ErrorContains(t, err, "sink out: the field total has no default")
}
