package monitor_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/console"
	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

const markup = `<b id="injected">&amp;</b>`

func requireChromium(t *testing.T) string {
	path, err := exec.LookPath("chromium")
	missing := ""
	if err != nil {
		missing = "chromium is not installed"
	}
	kafkatest.Require(t, missing)
	return path
}

// chromiumCommand returns a command for a browser with its profile in dir. It can resolve no host but loopback.
func chromiumCommand(ctx context.Context, chromium, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, chromium, append([]string{
		"--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-crash-reporter", "--no-proxy-server",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir=" + dir, "--enable-logging=stderr",
	}, args...)...)
	cmd.Env, cmd.WaitDelay = append(cmd.Environ(), "HOME="+dir), time.Minute
	return cmd
}

// render returns the DOM of a page after its first requests.
func render(t *testing.T, chromium, address string) (dom, log string) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	cmd := chromiumCommand(ctx, chromium, t.TempDir(), "--virtual-time-budget=1000", "--dump-dom", address)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	require.NoError(t, cmd.Run(), "%s", &errOut)
	return out.String(), errOut.String()
}

// serveConsole runs streamrun console until the test ends.
func (w *world) serveConsole(args ...string) *url.URL {
	var out apptest.Log
	cmd := console.Command()
	cmd.SetOut(&out)
	cmd.SetArgs(w.arguments(args...))
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(w.t, cmd.ExecuteContext(w.t.Context())) })
	w.t.Cleanup(running.Wait)
	kafkatest.Eventually(w.t, timeout, func() error { return errUnless(nil, out.String(), "Ctrl-C") })
	address, err := url.Parse(regexp.MustCompile(`http://\S+`).FindString(out.String()))
	require.NoError(w.t, err)
	return address
}

// takeSavepoint returns a directory with one savepoint of the job.
func (w *world) takeSavepoint() (dir string) {
	args := w.arguments()
	job, err := program.Open(w.t.Context(), args[0], args[len(args)-2:]...)
	require.NoError(w.t, err)
	defer job.Close()
	kafkatest.Eventually(w.t, timeout, func() error { // the pause can be too short on a loaded machine
		dir = w.t.TempDir()
		return job.Run(w.t.Context(), program.Invocation{
			Name: take.Command, Args: take.Request{Action: take.ActionTake, Location: dir}, Flags: args[len(args)-2:],
			Env: []string{"WEIR_BROKERS=" + strings.Join(w.addrs, ",")}, Out: io.Discard, Err: w.t.Output(),
		})
	})
	return dir
}

func fetch(t *testing.T, address *url.URL, path string) []byte {
	response, err := http.Get(address.String() + path)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return body
}

// freeze returns a proxy of the console that gives fixed responses for some paths, because rates change with every request.
func freeze(t *testing.T, target *url.URL, status int, responses map[string][]byte) string {
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, ok := responses[r.URL.Path]; ok {
			w.WriteHeader(status)
			_, _ = w.Write(body)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// flatten adds the values of a JSON document to into, under paths such as top.tasks.0.lag.
func flatten(t *testing.T, into map[string]any, prefix string, text []byte) {
	var visit func(path string, v any)
	visit = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, child := range v {
				visit(path+name+".", child)
			}
		case []any:
			for i, child := range v {
				visit(fmt.Sprint(path, i, "."), child)
			}
		default:
			into[strings.TrimSuffix(path, ".")] = v
		}
	}
	var document any
	require.NoError(t, json.Unmarshal(text, &document))
	visit(prefix, document)
}

var (
	numberPattern = regexp.MustCompile(`<data value="([^"]*)" data-field="([^"]*)">([^<]*)<`)
	timePattern   = regexp.MustCompile(`<time datetime="([^"]*)" title="[^"]*" data-field="([^"]*)">([^<]*)<`)
)

// shownFields checks every number and time on the page against the JSON, and returns their values by field.
func shownFields(t *testing.T, dom string, fields map[string]any) map[string]any {
	shown := map[string]any{}
	for _, m := range numberPattern.FindAllStringSubmatch(dom, -1) {
		value, err := strconv.ParseFloat(m[1], 64)
		require.NoError(t, err)
		require.Equal(t, fields[m[2]], value, m[2])
		shown[m[2]] = value
		if strings.HasSuffix(m[2], "_seconds") {
			printed, precision := parseDuration(t, m[3])
			require.Equal(t, math.Floor(math.Abs(value)/precision)*precision, printed, m[2])
			continue
		}
		digits, unit, _ := strings.Cut(strings.ReplaceAll(m[3], ",", ""), " ")
		if percent, ok := strings.CutSuffix(digits, "%"); ok {
			digits, value = percent, 100*value
		} else if unit == "KiB" {
			value /= 1024
		} else if unit == "MiB" {
			value /= 1024 * 1024
		}
		printed, err := strconv.ParseFloat(digits, 64)
		require.NoError(t, err)
		_, decimals, _ := strings.Cut(digits, ".")
		require.InDelta(t, value, printed, 0.5001*math.Pow10(-len(decimals)), m[2])
	}
	for _, m := range timePattern.FindAllStringSubmatch(dom, -1) {
		require.Equal(t, fields[m[2]], m[1], m[2])
		require.Contains(t, strings.Replace(m[1], "T", " ", 1), m[3], m[2])
		shown[m[2]] = m[1]
	}
	require.Len(t, regexp.MustCompile(`<data `).FindAllString(dom, -1), len(numberPattern.FindAllString(dom, -1)))
	return shown
}

// parseDuration returns the seconds in a text such as "2h 5m", and those in its last unit.
func parseDuration(t *testing.T, text string) (seconds, unit float64) {
	for part := range strings.FieldsSeq(text) {
		n, err := strconv.ParseFloat(part[:len(part)-1], 64)
		require.NoError(t, err)
		unit = map[byte]float64{'d': 86400, 'h': 3600, 'm': 60, 's': 1}[part[len(part)-1]]
		seconds += n * unit
	}
	return seconds, unit
}

// section returns the markup between the element with an ID and the end of its section.
func section(dom, id string) string {
	_, rest, _ := strings.Cut(dom, `id="`+id+`"`)
	text, _, _ := strings.Cut(rest, "</section>")
	return text
}

func TestConsoleShowsJSONOfCommandsInChromium(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	w.start("only", nil)
	w.awaitMeasuring(1)
	address := w.serveConsole("--savepoints", w.takeSavepoint())
	w.send(w.payment(0, markup, 1, 3*time.Hour), w.payment(1, "bob", 1, 3*time.Hour), w.payment(2, "bob", 1, 2*time.Hour),
		&kgo.Record{Topic: w.app + "-payments", Key: []byte(markup), Value: []byte(markup), Timestamp: midnight})
	var live []byte
	kafkatest.Eventually(t, timeout, func() error {
		records := []*kgo.Record{w.payment(0, markup, 1, 0)} // late
		for range 150 {
			records = append(records, w.payment(0, markup, 1, 3*time.Hour))
		}
		w.send(records...)
		w.awaitCommitted()
		var got struct {
			Top explain.Summary
			Why explain.Report
		}
		live = fetch(t, address, "/api/live")
		require.NoError(t, json.Unmarshal(live, &got))
		if top := got.Top; len(top.Keys) == 0 || !top.Keys[0].Hot || len(top.Late) == 0 || top.Watermark == "" || top.Lag > 0 ||
			top.OutputRate == nil || got.Why.Answers[0].Store != "hourly" || len(got.Why.Answers[0].Path) != 2 {
			return fmt.Errorf("%s", live)
		}
		return nil
	})
	lookup := "?" + url.Values{"store": {"hourly"}, "key": {markup}}.Encode()
	fields := map[string]any{}
	flatten(t, fields, "", live)
	for _, path := range []string{"/api/rows" + lookup, "/api/dead-letters", "/api/savepoints"} {
		flatten(t, fields, "", fetch(t, address, path))
	}

	dom, log := render(t, chromium, freeze(t, address, http.StatusOK, map[string][]byte{"/api/live": live})+"/"+lookup)
	require.NotContains(t, log, "CONSOLE", "script errors or violations of the Content-Security-Policy")
	shown := shownFields(t, dom, fields)
	for _, field := range []string{
		"top.records_per_second", "top.lag", "top.topics.0.lag", "top.tasks.5.busy", "top.tasks.5.lag", "top.top_keys.0.share",
		"top.late.0.time", "top.operators.0.misses_per_second", "rows.0.start", "open", "savepoints.0.created", "savepoints.0.bytes",
		"top.output_records_per_second", "top.outputs.0.records_per_second", "top.watermark_delay_seconds", "top.tasks.5.watermark_delay_seconds",
		"top.state_size.disk_bytes", "top.stores.1.size.cache_bytes", "top.tasks.5.state_size.disk_bytes", "top.restarts_total",
		"top.failed_total", "top.failed_records.0.count", "top.instance_statuses.0.uptime_seconds", "top.instance_statuses.0.aborts",
	} {
		require.Contains(t, shown, field)
	}

	// The commands print the same document. Values that do not depend on the moment are equal.
	printed := map[string]any{}
	for name, result := range map[string]any{
		"top.": w.awaitTop(func(s explain.Summary) bool { return s.Lag == 0 && s.Rate != nil }),
		"why.": awaitJSON(w, monitor.WhyCommand, func(r explain.Report) bool { return r.Answers[0].Store == "hourly" }),
	} {
		text, err := json.Marshal(result)
		require.NoError(t, err)
		flatten(t, printed, name, text)
	}
	compared := 0
	for field, value := range shown {
		if regexp.MustCompile(`^(top\.(tasks\.\d+\.|topics\.\d+\.)?|why\.answers\.0\.)(lag|watermark|running_tasks)$`).MatchString(field) {
			require.Equal(t, printed[field], value, field)
			compared++
		}
	}
	require.Greater(t, compared, 15)

	require.NotContains(t, dom, `<b id="injected">`)
	asText := strings.ReplaceAll(html.EscapeString(markup), "&#34;", `"`)
	for _, id := range []string{"keys", "late", "key-why", "rows", "letters"} {
		require.Contains(t, section(dom, id), asText, id)
	}
	require.Regexp(t, `class="node source on cause"[^>]* data-name="`+w.app+`-payments"`, dom)
	require.Regexp(t, `class="node repartition on"[^>]* data-name="by-merchant"`, dom)
	require.Regexp(t, `class="node source"[^>]* data-name="`+w.app+`-refunds"`, dom)

	require.JSONEq(t, `{"deployment": null}`, string(fetch(t, address, "/api/deployment")))
	tail, err := (&inventory.Log{Topic: inventory.TopicOf(w.app), Options: []kgo.Opt{kgo.SeedBrokers(w.addrs...)}}).Tail()
	require.NoError(t, err)
	defer tail.Close()
	require.NoError(t, tail.Sync(t.Context()))
	require.NoError(t, tail.SetControl(t.Context(), func(c *inventory.Control) error {
		c.Deploying = &inventory.Deployment{ID: "7", Step: "backfill", Progress: markup}
		return nil
	}))

	failure, err := json.Marshal(map[string]string{"error": markup})
	require.NoError(t, err)
	dom, _ = render(t, chromium, freeze(t, address, http.StatusBadGateway, map[string][]byte{"/api/live": failure}))
	require.Contains(t, section(dom, "notices"), "Cannot update.</strong>"+asText)
	require.Contains(t, dom, "Deployment 7</strong>backfill: "+asText, "the progress is shown while no instance responds")
}

func TestConsoleShowsErrorsAsTextAndUnknownFiguresAsDashes(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	address := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly").serveConsole()
	var stopped struct{ Top explain.Summary }
	require.NoError(t, json.Unmarshal(fetch(t, address, "/api/live"), &stopped))
	top := stopped.Top
	top.Tasks[0].State, top.Tasks[0].Reason, top.Tasks[0].Delay = activity.Failing, markup, new(-90.0)
	top.Statuses = []explain.InstanceSummary{{Instance: "old"}, {
		Instance: markup, StartedAt: top.At, Uptime: new(5.0),
		Restarts: &activity.Restarts{Count: 1, LastExit: activity.ExitFailed, LastError: markup},
	}}
	top.Failed = []activity.FailedRecords{{Operator: markup, Reason: "failed", Count: 2}}
	top.Errors = []explain.LoggedError{{Instance: markup, LoggedError: activity.LoggedError{At: top.At, Message: markup, Error: markup}}}
	live, err := json.Marshal(map[string]any{"top": top, "routes": []any{}})
	require.NoError(t, err)

	dom, log := render(t, chromium, freeze(t, address, http.StatusOK, map[string][]byte{"/api/live": live}))
	require.NotContains(t, log, "CONSOLE")
	require.NotContains(t, dom, `<b id="injected">`)
	plain := func(id string) string {
		text := regexp.MustCompile(`<("[^"]*"|[^">])*>`).ReplaceAllString(section(dom, id), " ")
		return strings.Join(strings.Fields(html.UnescapeString(text)), " ")
	}
	require.Equal(t, 7, strings.Count(plain("errors"), markup))
	require.Contains(t, plain("instances"), "old – – – – – – "+markup+" 5s 1 failed")
	require.Contains(t, plain("tasks"), "1m 30s ahead")
	require.Contains(t, plain("topology"), "Output topic – records/s")
	for _, want := range []string{"Output –", "Watermark delay –", "on disk –", "Failed records –", "Restarts – an instance failed recently"} {
		require.Contains(t, plain("stats"), want)
	}
}
