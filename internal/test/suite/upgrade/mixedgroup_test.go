//go:build unix

package upgrade

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/testcerts"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/suite/upgrade/job"
)

var release = flag.String("release", "", "commit that the first instance of TestMixedGroup is built from (default: the working tree)")

func TestMain(m *testing.M) { streamruntest.Main(m) }

// Two instances, which may be different releases, share the tasks of one application and route queries to each other.
// The second one is in the first step of turning query security on.
func TestMixedGroup(t *testing.T) {
	tier.Integration(t, "builds programs")
	j := job.Jobs["payments"]
	addrs := newBroker(t, j)
	start := func(commit string, flags ...string) *streamruntest.Process {
		p := streamruntest.Launch(t, exec.Command(build(t, commit, "instance"), append(flags,
			"-brokers", addrs[0], "-state-dir", t.TempDir(), "-workers", "1", "-queries", "127.0.0.1:0")...))
		p.AwaitOutput(t, &p.Err, `msg="task (runs|started)".* task=0_`) // the sub-topology of the queried store
		return p
	}
	produce(t, addrs, j.Input(0, job.Half))
	first := start(*release)
	first.AwaitCommitted(t, addrs, job.App, j.Topics[0], job.Half)
	cert := testcerts.NewCA(t, "ca").Issue(t, "payments")
	instances := []*streamruntest.Process{first, start("", "-queries-tls-cert", cert.CertFile, "-queries-tls-key", cert.KeyFile,
		"-queries-token", "dummy-token-0123456789", "-queries-optional", "both")}
	produce(t, addrs, j.Input(job.Half, job.All))
	instances[1].AwaitCommitted(t, addrs, job.App, j.Topics[0], job.All)

	const accounts = 9 // the last records of the input are the latest payment of each account
	for _, p := range instances {
		address := p.AwaitOutput(t, &p.Err, ` at=(127\.0\.0\.1:\d+)`)
		for i, r := range j.Input(job.All-accounts, job.All) {
			p.Eventually(t, func() error {
				return checkLatestPayment(address, r.Key, job.All-accounts+i+1)
			})
		}
	}
	for _, p := range instances {
		require.NoError(t, p.Stop(t, syscall.SIGTERM))
	}
	_, err := run(t, addrs, j.Topology(), t.TempDir())
	require.NoError(t, err)
	require.Equal(t, uninterruptedResults(t, j), results(t, addrs))
}

func checkLatestPayment(address string, account []byte, cents int) error {
	resp, err := http.Get(fmt.Sprintf("http://%s/stores/latest/row?key=%s", address, account))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var row struct{ Value struct{ Cents int } }
	if err := json.NewDecoder(resp.Body).Decode(&row); err != nil || row.Value.Cents == cents {
		return err
	}
	return fmt.Errorf("%s: account %s has %d cents (%s), want %d", address, account, row.Value.Cents, resp.Status, cents)
}

// build builds a command with the engine of a commit, or of the working tree if commit is empty. dir is relative to this package.
func build(t *testing.T, commit, dir string) string {
	const pkg = "internal/test/suite/upgrade"
	root := "../../../.."
	if commit != "" {
		tree, err := streamruntest.BuildOnce("tree-"+commit, func(tree string) error {
			return errors.Join(
				streamruntest.Command("git", "-C", root, "archive", "-o", tree+".tar", commit),
				os.CopyFS(filepath.Join(tree, pkg), os.DirFS(".")),
				streamruntest.Command("tar", "-xf", tree+".tar", "-C", tree, "--exclude", pkg),
			)
		})
		require.NoError(t, err)
		root = tree
	}
	binary, err := streamruntest.BuildOnce(filepath.Join("programs-"+commit, pkg, dir), func(binary string) error {
		return streamruntest.Command("go", "-C", root, "build", "-ldflags=-s -w", "-o", binary, "./"+filepath.Join(pkg, dir))
	})
	require.NoError(t, err)
	return binary
}
