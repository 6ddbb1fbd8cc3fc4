package sagas_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/console"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/cmd/streamrun/internal/sagas"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	deadline   = 3 * time.Minute
	partitions = 3
	markup     = `<b id="injected">&amp;</b>`
)

// TestMain lets the test binary serve as the JOB argument, which saves building one.
func TestMain(m *testing.M) {
	if os.Getenv(describe.Request) == "" {
		os.Exit(m.Run())
	}
	stream.Main(topology)
}

// An Order says how its saga behaves.
type Order struct {
	Wait bool // the first step gets no reply
	Fail int  // the number of attempts of the pivot that fail
	Note string
}

func topology() *stream.Topology {
	top := stream.New("shop")
	requests := stream.NewTopic("requests", serde.String, serde.JSON[Order]())
	succeed := saga.Call(func(_ context.Context, _ saga.Command, o Order) (Order, error) { return o, nil })
	charge := saga.Call(func(_ context.Context, c saga.Command, o Order) (Order, error) {
		if c.Attempt <= o.Fail {
			return o, errors.New("bank is down" + o.Note)
		}
		return o, nil
	})
	waiting, rest := top.Stream(stream.NewTopic("orders", serde.String, serde.JSON[Order]())).Split(func(o Order) bool { return o.Wait })
	saga.Saga[Order]{Name: "checkout", Replies: "checkout-replies", Steps: []saga.Step[Order]{
		{Name: "reserve", Do: succeed, Undo: succeed, Timeout: time.Hour},
		{Name: "charge", Do: charge, Pivot: true, Attempts: 1, Timeout: time.Hour},
	}}.Run(top, rest)
	saga.Saga[Order]{Name: "returns", Replies: "returns-replies", Steps: []saga.Step[Order]{
		{Name: "pickup", Do: saga.Send(requests, stream.Identity[Order]), Undo: succeed, Timeout: time.Hour},
	}}.Run(top, waiting)
	return top
}

// A shop is a running job.
type shop struct {
	t     *testing.T
	addrs []string
}

func newShop(t *testing.T, orders map[string]Order) *shop {
	s := &shop{t, kafkatest.Fake(t).ListenAddrs()}
	for _, topic := range []string{"orders", "requests", "checkout-replies", "returns-replies"} {
		kafkatest.CreateTopic(t, s.addrs, topic, partitions, nil)
	}
	var records []*kgo.Record
	for key, o := range orders {
		value, err := json.Marshal(o)
		require.NoError(t, err)
		partition := flow.Murmur2.Place([]byte(key), partitions)
		records = append(records, &kgo.Record{Topic: "orders", Key: []byte(key), Value: value, Partition: partition})
	}
	kafkatest.Produce(t, s.addrs, records...)
	app, err := topology().Build(stream.Config{
		Brokers: s.addrs, StateDir: t.TempDir(), Workers: 1, CommitInterval: 20 * time.Millisecond, Queries: "127.0.0.1:0",
		SessionTimeout: 2 * time.Minute, Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError})),
	})
	require.NoError(t, err)
	apptest.Start(t, app.Run)
	return s
}

// command prepares a command line in which JOB stands for the job.
func (s *shop) command(cmd *cobra.Command, out io.Writer, args ...string) *cobra.Command {
	job, err := os.Executable()
	require.NoError(s.t, err)
	args = append(slices.Clone(args), "--brokers", strings.Join(s.addrs, ","))
	args[slices.Index(args, "JOB")] = job
	cmd.SetArgs(args)
	cmd.SetOut(out)
	cmd.SetErr(out)
	cmd.SetIn(strings.NewReader("n\n"))
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	return cmd
}

var varying = regexp.MustCompile(`\b[0-9a-f]{32}\b|\d{4}-\d\d-\d\dT[\d:.]+Z| {2,}`)

// run returns the output and error of streamrun saga, with IDs and times replaced and columns separated by one space.
func (s *shop) run(line string) string {
	var out bytes.Buffer
	if err := s.command(sagas.Command(), &out, strings.Fields(line)...).ExecuteContext(s.t.Context()); err != nil {
		fmt.Fprint(&out, "error: ", err)
	}
	return varying.ReplaceAllStringFunc(out.String(), func(text string) string {
		switch {
		case text[0] == ' ':
			return " "
		case text[4] == '-':
			return "TIME"
		}
		return "ID"
	})
}

// await repeats a command until its output contains text the given number of times.
func (s *shop) await(line, text string, times int) (out string) {
	s.t.Helper()
	kafkatest.Eventually(s.t, deadline, func() error {
		if out = s.run(line); strings.Count(out, text) != times || strings.Contains(out, "error: ") {
			return fmt.Errorf("want %q %d times in:\n%s", text, times, out)
		}
		return nil
	})
	return out
}

func TestOperatorInspectsAndResolvesSagas(t *testing.T) {
	t.Parallel()
	orders := map[string]Order{"ok": {}, "waits": {Wait: true}, "a": {Fail: 1}, "b": {Fail: 9, Note: "\x1b[2J"}, "\xff": {Fail: 1}}
	const many = 5
	for i := range many {
		orders[fmt.Sprint("many-", i)] = Order{Fail: 1}
	}
	s := newShop(t, orders)
	s.await("list JOB --phase completed", "checkout ok completed - 0 TIME -\n", 1)
	stuck := s.await("list JOB --stuck", "running, stuck charge 1 TIME step charge failed: bank is down", many+3)
	require.Contains(t, stuck, `checkout b running, stuck charge 1 TIME step charge failed: bank is down\x1b[2J`)
	require.Contains(t, stuck, "checkout weir:base64:_w running")
	open := s.await("list JOB", "\n", 1+many+4)
	require.Contains(t, open, "returns waits running pickup 1 TIME -\n")

	for _, c := range [][2]string{
		{"list JOB --all --limit 2 --json", "Showing the first 2 sagas"},
		{"list JOB --saga returns --stuck", "No saga matches.\n"},
		{"list JOB --phase done", `error: invalid --phase "done"`},
		{"show JOB a", "error: the job has several sagas; select one with --saga: checkout, returns"},
		{"show JOB a --saga other", `error: the job has no saga "other"`},
		{"show JOB nobody --saga checkout", `error: saga checkout has no key "nobody"`},
		{"show JOB a --saga checkout", "Saga: checkout\nKey: a\nID: ID\nPhase: running, stuck\nDone: reserve\nStep: charge, attempt 1\n" +
			"Command: ID:charge\nError: step charge failed: bank is down\nStarted: TIME\nUpdated: TIME\n" +
			`Data: {"Wait":false,"Fail":1,"Note":""}` + "\n"},
		{"show JOB waits --saga returns --json", `{"saga":"returns","key":"waits","id":"ID","phase":"running","step":"pickup",` +
			`"command":"ID:pickup","attempt":1,"backoff":false,"stuck":false,"cancelable":true,"done":[],"started":"TIME","updated":"TIME",` +
			`"data":{"Wait":true,"Fail":0,"Note":""}}` + "\n"},
		{"retry JOB", "error: expected JOB and KEY"},
		{"retry JOB ok --saga checkout", "error: retry applies only to a stuck saga, but saga ok is completed"},
		{"cancel JOB a --saga checkout --yes", "error: cannot cancel after the pivot's command has been sent"},
		{"cancel JOB ok --saga checkout --yes", "error: cancel applies only to a running saga"},
		{"skip JOB b --saga checkout", "error: not confirmed"},
		{"skip JOB b --saga checkout --yes", "Done: saga b is completed.\n"},
		{"retry JOB a --saga checkout", "Done: saga a is "},
		{"retry JOB weir:base64:_w --saga checkout", "Done: saga weir:base64:_w is "},
		{"cancel JOB waits --saga returns --yes --reason mistake", "Done: saga waits is compensat"},
		{"retry JOB --all", fmt.Sprintf("Retries requested: %d.\n", many)},
	} {
		require.Contains(t, s.run(c[0]), c[1], c[0])
	}
	s.await("list JOB", "No saga matches.", 1)
	require.Contains(t, s.await("list JOB --all", " completed ", many+4), "returns waits compensated - 0 TIME canceled: mistake\n")

	var out bytes.Buffer
	require.NoError(t, s.command(get.Command(), &out, "JOB", "checkout", "--kept", "saga").ExecuteContext(t.Context()))
	require.Equal(t, many+4, strings.Count(out.String(), `"phase":"completed"`))
	err := s.command(get.Command(), &out, "JOB", "checkout", "--kept", "saga", "--from", "a").ExecuteContext(t.Context())
	require.ErrorContains(t, err, "holds one value per key")
}

func TestListReadsSeveralPagesOfEachPartition(t *testing.T) {
	t.Parallel()
	const n = 1100 * partitions
	orders := map[string]Order{}
	for i := range n {
		orders[fmt.Sprint(i)] = Order{Wait: true}
	}
	lines := strings.Split(newShop(t, orders).await("list JOB --limit 10000", " pickup ", n), "\n")
	slices.Sort(lines)
	require.Len(t, slices.Compact(lines), n+2)
}

// serveConsole runs streamrun console until the test ends, and returns its address.
func (s *shop) serveConsole() string {
	var out apptest.Log
	cmd := s.command(console.Command(), &out, "JOB")
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(s.t, cmd.ExecuteContext(s.t.Context())) })
	s.t.Cleanup(running.Wait)
	kafkatest.Eventually(s.t, deadline, func() error {
		if !strings.Contains(out.String(), "Ctrl-C") {
			return errors.New("the console has not started")
		}
		return nil
	})
	return regexp.MustCompile(`http://\S+`).FindString(out.String())
}

func TestConsoleListsFirstStuckSagas(t *testing.T) {
	t.Parallel()
	orders := map[string]Order{}
	for i := range 21 {
		orders[fmt.Sprint(i)] = Order{Fail: 1<<53 + 1}
	}
	s := newShop(t, orders)
	s.await("list JOB --stuck", "bank is down", 21)
	response, err := http.Get(s.serveConsole() + "/api/stuck-sagas")
	require.NoError(t, err)
	defer response.Body.Close()
	var got struct {
		Sagas []struct{ Step, Data string }
		More  bool
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&got))
	require.True(t, got.More)
	require.Len(t, got.Sagas, 20)
	require.Equal(t, `charge {"Wait":false,"Fail":9007199254740993,"Note":""}`, got.Sagas[0].Step+" "+got.Sagas[0].Data)
}

func TestConsoleShowsStuckSagaAsTextInChromium(t *testing.T) {
	tier.Integration(t, "needs Chromium")
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		kafkatest.Require(t, "chromium is not installed")
	}
	t.Parallel()
	s := newShop(t, map[string]Order{markup: {Fail: 1, Note: markup}})
	s.await("list JOB --stuck", "bank is down", 1)
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	dir := t.TempDir()
	cmd := exec.CommandContext(ctx, chromium, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-crash-reporter", "--no-proxy-server",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir="+dir, "--enable-logging=stderr",
		"--virtual-time-budget=1000", "--dump-dom", s.serveConsole())
	var dom, log bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = append(cmd.Environ(), "HOME="+dir), &dom, &log, time.Minute
	require.NoError(t, cmd.Run(), "%s", &log)
	require.NotContains(t, log.String(), "CONSOLE", "script errors or violations of the Content-Security-Policy")

	_, card, _ := strings.Cut(dom.String(), `<section id="sagas-card" class="card" aria-labelledby="sagas-title">`)
	card, _, _ = strings.Cut(card, "</section>")
	const asText = `&lt;b id="injected"&gt;&amp;amp;&lt;/b&gt;`
	for _, want := range []string{">1 stuck<", ">" + asText + "<", "bank is down" + asText + "<", `"Note":"&lt;b id=`} {
		require.Contains(t, card, want)
	}
	require.NotContains(t, card, `<b id="injected">`)
}
