package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

const imageUser = 65532

// The test carries out the Dockerfile itself. It leaves out the root certificates, which a broker without TLS does not need.
func TestImageOfANewJobNeedsNoCloneAndWritesOnlyItsState(t *testing.T) {
	tier.Integration(t, "builds streamrun and a job")
	r := newReader(t)
	r.follow("sh", "export PATH=\"$(go env GOPATH)/bin:$PATH\"\ngo install ./cmd/streamrun\nstreamrun init ../shop\ncd ../shop\n")
	module := filepath.Join(r.clone, "..", "shop")
	text, err := os.ReadFile(filepath.Join(module, "Dockerfile"))
	require.NoError(t, err)
	instruction := func(name string) string {
		return regexp.MustCompile(`(?m)^` + name + ` +(.*)`).FindStringSubmatch(string(text))[1]
	}
	require.Equal(t, fmt.Sprint(imageUser, ":", imageUser), instruction("USER"))
	require.Contains(t, readFiles(t, ".md")["docs/operations/deployment.md"], fmt.Sprint("runAsUser: ", imageUser))
	require.NoError(t, r.run("GOWORK=off "+instruction("# +GOWORK=off")))

	// The go command of a test is that of its toolchain, so none has to be downloaded.
	require.NoError(t, os.RemoveAll(r.clone))
	run := instruction("RUN")
	if !tier.Thorough() { // the job uses no time zone, and the tag makes Go compile every package again that imports time
		run = strings.Replace(run, " -tags timetzdata", "", 1)
	}
	build := exec.Command("sh", "-ec", run)
	build.Dir, build.Env = module, append(r.env, "GOPROXY=off", "GOMODCACHE="+t.TempDir(), "GOTOOLCHAIN=local")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)

	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "orders", "totals")).ListenAddrs()
	kafkatest.Produce(t, addrs,
		&kgo.Record{Topic: "orders", Key: []byte("ann"), Value: []byte(`{"cents": 5, "at": "2026-01-01T12:00:00Z"}`)},
		&kgo.Record{Topic: "orders", Key: []byte("ann"), Value: []byte(`{"cents": 7, "at": "2026-01-01T14:00:00Z"}`)})
	env := append(strings.Fields(instruction("ENV")), "WEIR_BROKERS="+addrs[0], "WEIR_HTTP="+kafkatest.ReservedAddress(t))
	job, err := proc.Start(containerOf(t, filepath.Join(module, "image"), env))
	require.NoError(t, err)
	defer job.Kill()
	kafkatest.Eventually(t, time.Minute, func() error {
		require.NoError(t, context.Cause(job.Running), job.Tail())
		totals := kafkatest.ReadAll(t, addrs, "totals", kgo.ReadCommitted())[0]
		if len(totals) == 0 {
			return fmt.Errorf("no total yet:\n%s", job.Tail())
		}
		require.JSONEq(t, `{"hour": "2026-01-01T12:00:00Z", "cents": 5}`, string(totals[0].Value))
		return nil
	})
	require.NoError(t, job.Stop(), job.Tail())
	state, err := os.ReadDir(filepath.Join(module, "image", "state"))
	require.NoError(t, err)
	require.NotEmpty(t, state)
}

// containerOf returns the command that runs /job as imageUser, with image as its root directory. Only root can do that, so for another
// user the job merely starts in that directory.
func containerOf(t *testing.T, image string, env []string) *exec.Cmd {
	require.NoError(t, os.Chmod(image, 0o555))
	t.Cleanup(func() { require.NoError(t, os.Chmod(image, 0o755)) })
	if os.Geteuid() != 0 {
		t.Log("not root, so the job sees the machine's files")
		return &exec.Cmd{Path: "./job", Dir: image, Env: append(env, "WEIR_STATE_DIR=state")}
	}
	require.NoError(t, os.Chown(filepath.Join(image, "state"), imageUser, imageUser))
	isolated := &syscall.SysProcAttr{Chroot: image, Credential: &syscall.Credential{Uid: imageUser, Gid: imageUser}}
	return &exec.Cmd{Path: "/job", Dir: "/", Env: env, SysProcAttr: isolated}
}
