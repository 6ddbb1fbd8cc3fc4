//weir:integration

package embedding

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "-own-brokers" {
		carelessService()
	}
	tier.IntegrationPackage()
	streamruntest.Main(m)
}

// carelessService ignores Weir's settings, and prints to the standard output.
func carelessService() {
	brokers, answer := flag.String("own-brokers", "", ""), flag.Bool("answer", true, "")
	flag.Parse()
	setUp := func(cfg *stream.Config) (*stream.Topology, error) {
		fmt.Println("loading the configuration")
		*cfg = stream.Config{Brokers: []string{*brokers}, ID: "own", StateDir: filepath.Join(os.TempDir(), "state")}
		top := stream.New("counts")
		top.Stream(stream.NewTopic("in", serde.String, serde.String)).GroupByKey().Count("counts").Queried()
		return top, nil
	}
	if *answer {
		stream.HandleCommands(setUp)
	}
	var cfg stream.Config
	top, _ := setUp(&cfg)
	app, err := top.Build(cfg)
	if err == nil {
		err = app.Run(context.Background())
	}
	log.Fatal(err)
}

// untouchedBroker returns the address of a broker that fails the test at any request.
func untouchedBroker(t *testing.T) string {
	cluster := kafkatest.Fake(t)
	cluster.Control(func(r kmsg.Request) (kmsg.Response, error, bool) {
		t.Errorf("the service's own cluster has received %s", kmsg.NameForKey(r.Key()))
		return nil, nil, false
	})
	return cluster.ListenAddrs()[0]
}

// streamrun runs a command to its end.
func streamrun(t *testing.T, exitCode int, args ...string) (stdout, stderr string) {
	t.Helper()
	p := streamruntest.Start(t, args...)
	_ = p.Wait(t) // the exit code says more
	require.Equal(t, exitCode, p.Cmd.ProcessState.ExitCode())
	return p.Out.String(), p.Err.String()
}

func TestCommandsNeverReachTheServicesOwnCluster(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	staging := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, staging, "in", 1, nil)
	plan, own := []string{"plan", self, "--brokers", staging[0]}, []string{"--", "-own-brokers", untouchedBroker(t)}

	out, _ := streamrun(t, 0, slices.Concat(plan, []string{"--json"}, own)...)
	var report struct{ App, Verdict string }
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	require.Equal(t, "own rolling", report.App+" "+report.Verdict)

	_, errOut := streamrun(t, 1, slices.Concat(plan, own, []string{"-answer=false"})...)
	require.Contains(t, errOut, "call stream.HandleCommands first in main")

	_, errOut = streamrun(t, describe.ExitConfig, slices.Concat(plan, []string{"--id", "fork"}, own)...)
	require.Contains(t, errOut, `the program has set Config.ID to "own"`)

	run := []string{"run", self, "--brokers", staging[0], "--state-dir", t.TempDir(), "--max-crashes=0"}
	_, errOut = streamrun(t, 1, slices.Concat(run, own)...)
	require.Contains(t, errOut, "take the settings from stream.FromEnv")
}

func TestIngestDoesNotRunForACommand(t *testing.T) {
	t.Setenv(command.Variable, `{"name":"plan"}`)
	var unread struct{ stream.Source }
	err := stream.Ingest(t.Context(), stream.Config{Brokers: []string{untouchedBroker(t)}, ID: "copy"}, unread)
	require.ErrorIs(t, err, stream.ErrRefused)
}
