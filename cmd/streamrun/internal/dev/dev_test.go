package dev

import (
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

func TestMain(m *testing.M) { streamruntest.Main(m) }

// Expected summary lines for one month of flights on one partition.
const (
	monthHours    = `hours +26483 +1642 +331 +26152 +c975856e308fe5e5 +as expected`
	monthSessions = `sessions +26483 +19853 +23 +26460 +b50d0ab8a16da09d +as expected`
)

func TestDevOnce(t *testing.T) {
	p := streamruntest.Start(t, "dev", "--once")
	require.NoError(t, p.Wait(t))
	out := p.Out.String()
	require.Regexp(t, monthHours, out)
	require.Regexp(t, monthSessions, out)
	require.Contains(t, out, "26483 records loaded into topic flights")
	require.Regexp(t, `2013-01-02  EWR  336  JFK  315  LGA  257  all  908 flights`, out)
	require.Regexp(t, `EWR  2013-01-04 11:00 +35 flights`, out)
	left, err := filepath.Glob(filepath.Join(p.Cmd.Dir, "streamrun-*"))
	require.NoError(t, err)
	require.Empty(t, left, "the temporary directory is removed")
}

func TestDevOnceCountsWords(t *testing.T) {
	p := streamruntest.Start(t, "dev", "wordcount", "--once")
	require.NoError(t, p.Wait(t))
	require.Contains(t, p.Out.String(), "16 lines, 151 distinct words: matches a batch computation")
}

func TestDevUsesClientSettingsWithBrokers(t *testing.T) {
	broker := kafkatest.Fake(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "dev", "dummy")).ListenAddrs()[0]
	p := streamruntest.Start(t, "dev", "wordcount", "--once", "--brokers", broker)
	require.Error(t, p.Wait(t))
	require.Contains(t, p.Err.String(), "requires SASL authentication")
	p = streamruntest.Start(t, "dev", "wordcount", "--once", "--brokers", broker,
		"--sasl", "PLAIN", "--sasl-user", "dev", "--sasl-password", "dummy", "--compression", "lz4", "--max-request-size", "64KiB")
	require.NoError(t, p.Wait(t))
	require.Contains(t, p.Out.String(), "matches a batch computation")
}

func TestDevResumesAfterKillAndInterrupt(t *testing.T) {
	dir := t.TempDir()
	args := []string{"dev", "--data", "month", "--partitions", "1", "--state-dir", dir}
	p := streamruntest.Start(t, args...)
	p.AwaitOutput(t, &p.Err, `all records are processed`) // wait until idle: the embedded broker's commits are not crash-atomic
	require.Error(t, p.Stop(t, syscall.SIGKILL))

	p = streamruntest.Start(t, args...)
	p.AwaitOutput(t, &p.Out, `topic flights is already loaded`)
	url := p.AwaitOutput(t, &p.Out, `metrics +(http://\S+)/metrics`)
	p.AwaitOutput(t, &p.Err, `HEALTHY: all records are processed.*3 of 3 tasks running.*held by flights, partition 0`)
	require.Equal(t, "ok\n", httpGet(t, url+"/healthz"))
	p.Eventually(t, func() error { // a worker that joins late still takes over a task
		if status, body := request(t, url+"/readyz"); status != http.StatusOK || body != "ready\n" {
			return errors.New(body)
		}
		return nil
	})
	p.Eventually(t, func() error { // the counter appears after the first commit
		if !strings.Contains(httpGet(t, url+"/metrics"), `weir_records_in_total{app="flights"`) {
			return io.ErrNoProgress
		}
		return nil
	})
	console := p.AwaitOutput(t, &p.Out, `console +(http://\S+)\n`)
	require.Contains(t, httpGet(t, console), "<title>Weir console</title>")
	p.Eventually(t, func() error {
		if answer := httpGet(t, console+"/api/why?store=departures&key=JFK"); !strings.Contains(answer, "is open, with the value") {
			return errors.New(answer)
		}
		return nil
	})
	require.NoError(t, p.Stop(t, syscall.SIGINT))
	require.Regexp(t, `hours +26\d+ .* so far`, p.Out.String())

	p = streamruntest.Start(t, append(args, "--once")...)
	require.NoError(t, p.Wait(t))
	require.Regexp(t, monthHours, p.Out.String())
	require.Regexp(t, monthSessions, p.Out.String())
}

func httpGet(t *testing.T, url string) string {
	t.Helper()
	status, body := request(t, url)
	require.Equal(t, http.StatusOK, status, body)
	return body
}

func request(t *testing.T, url string) (status int, text string) {
	t.Helper()
	resp, err := http.Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(body)
}

func TestDevErrorMessages(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	for _, c := range []struct {
		args      string
		isFailure bool // runtime failure rather than usage error
		wantText  string
	}{
		{"nojob", false, `no example, package or directory named "nojob"`},
		{"--load lines=x.txt", false, "--load does not apply to the built-in examples"},
		{"../../../../examples/wordcount --load lines", false, "expected topic=file"},
		{"--columns a,b", false, "with --load for your own job"},
		{"../../../../examples/wordcount --columns a,b", false, "none of the loaded files is CSV"},
		{"../../../../examples/wordcount --load lines=x.jsonl --columns a,b", false, "--columns a,b: none of the loaded files is CSV"},
		{"../../../../examples/wordcount --load lines=x.csv --columns a,,b", false, "column name 2 is empty: list all column names"},
		{"--columns= --data x.csv", false, "--columns is empty"},
		{"--speed 10 --once", false, "--speed cannot be combined with --once"},
		{"--speed 10", false, "--speed does not apply to the built-in examples"},
		{"../../../../examples/wordcount --speed 10", false, "--speed requires --load"},
		{"--guarantee maybe", false, `invalid --guarantee "maybe": must be exactly_once or at_least_once`},
		{"--workers 0 --partitions 0 --commit-interval 0s", false, "invalid --partitions 0: must be at least 1"},
		{"--fast", false, "unknown flag: --fast"},
		{"--data nothing.csv", true, `the built-in data sets are "month" and "full"`},
		{"--data month --metrics-addr " + taken.Addr().String(), true, "choose another --metrics-addr"},
		{"--data month --brokers " + kafkatest.ReservedAddress(t), true, "check that Kafka is running there"},
	} {
		t.Run(c.args, func(t *testing.T) {
			cmd := Command()
			cmd.SetArgs(strings.Fields(c.args))
			cmd.SetOut(io.Discard)
			cmd.SetErr(io.Discard)
			err := cmd.ExecuteContext(t.Context())
			require.ErrorContains(t, err, c.wantText)
			require.Equal(t, c.isFailure, cli.IsFailure(err))
		})
	}
}

func TestWorkDirIsLocked(t *testing.T) {
	dir := t.TempDir()
	_, done, err := openWorkDir(&options{stateDir: dir})
	require.NoError(t, err)
	_, _, err = openWorkDir(&options{stateDir: dir})
	require.ErrorContains(t, err, "another streamrun may be running there")
	require.NoError(t, done())
	_, done, err = openWorkDir(&options{stateDir: dir})
	require.NoError(t, err)
	require.NoError(t, done())
}
