//go:build unix

package upgrade

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/internal/test/suite/upgrade/trips"
	"github.com/weirstream/weir/stream"
)

var writeSagas = flag.Bool("write-sagas", false, "write testdata/RELEASE-sagas.tar.gz with the commit that -release names")

// A situation is a saga that an earlier release has left behind. Commands are named by step, as in "hotel" or "hotel:undo".
type situation struct {
	key, tenant    string
	refused, fails string // commands whose first attempt has that outcome
	held           string // a command that is answered only after the upgrade

	saved string // the status at the savepoint; empty if the saga starts later
	later string // the status at the upgrade, if the saga is canceled or starts after the savepoint

	request  string // after the upgrade
	commands string // all that are ever sent
}

const (
	booked   = "flight hotel pay ticket"
	declined = "flight hotel pay hotel:undo flight:undo"
	canceled = "flight hotel hotel:undo flight:undo"
)

var situations = []situation{
	{key: "waiting", held: "hotel", saved: "running hotel", commands: booked},
	{key: "waiting-to-be-declined", held: "pay", refused: "pay", saved: "running pay", commands: declined},
	{key: "waiting-to-be-canceled", held: "hotel", saved: "running hotel", request: "cancel", commands: canceled},
	{key: "pivot-sent", held: "pay", saved: "running pay", request: "cancel", commands: booked},
	{key: "pivot-passed", held: "ticket", saved: "running ticket", request: "cancel", commands: booked},
	{key: "backing-off", fails: "flight", saved: "running flight with a reason", commands: "flight " + booked},
	{key: "calling", saved: "running quote", commands: booked},
	{key: "stuck-pivot", fails: "pay", saved: "running pay stuck", request: "retry", commands: "flight hotel pay pay ticket"},
	{key: "stuck-ticket", refused: "ticket", saved: "running ticket stuck", request: "retry", commands: booked + " ticket"},
	{
		key: "stuck-undo", refused: "pay", fails: "hotel:undo", saved: "compensating hotel stuck", request: "skip", commands: declined,
	},
	{key: "compensating", refused: "pay", held: "hotel:undo", saved: "compensating hotel with a reason", commands: declined},
	{key: "completed", saved: "completed", request: "cancel", commands: booked},
	{key: "compensated", refused: "pay", saved: "compensated with a reason", commands: declined},
	{key: "shared", tenant: "acme", held: "hotel", saved: "running hotel", commands: booked},
	{key: "shared-ended", tenant: "acme", saved: "completed", commands: booked},
	{key: "canceled-later", held: "hotel", saved: "running hotel", later: "compensated with a reason", commands: canceled},
	{key: "started-later", refused: "pay", later: "compensated with a reason", commands: declined},
}

// newcomers start after the upgrade, with the keys of another tenant's sagas.
var newcomers = []situation{
	{key: "shared", tenant: "globex", refused: "pay", commands: declined},
	{key: "shared-ended", tenant: "globex", commands: booked},
}

func (s situation) outcome() string {
	if strings.Contains(s.commands, ":undo") {
		return "compensated with a reason"
	}
	return "completed"
}

// Each saga of an earlier release sends exactly the commands that it has not sent, keeps its data, and ignores a repeated start.
func TestSagasOfEarlierVersions(t *testing.T) {
	forFixtures(t, "sagas", func(t *testing.T, file string) {
		for _, from := range []string{"state directory", "changelog", "savepoint"} {
			t.Run("from its "+from, func(t *testing.T) { continueSagas(t, file, from) })
		}
	})
}

func continueSagas(t *testing.T, file, from string) {
	dir, addrs := openFixture(t, file)
	a, state := newAgency(t, addrs), filepath.Join(dir, "state")
	switch from {
	case "changelog":
		state = t.TempDir()
	case "savepoint":
		saved, err := filepath.Glob(filepath.Join(dir, "savepoints", "*"))
		require.NoError(t, err)
		require.Len(t, saved, 1)
		require.NoError(t, restore.Run(t.Context(), commandJob(t, addrs, trips.Topology(""), io.Discard),
			restore.Options{Savepoint: saved[0], ReplayOutputs: true, ReplayInto: []string{"trip"}, Execute: true}))
	}
	all := slices.Concat(situations, newcomers)
	for _, s := range all {
		a.start(s)
		if s.request != "" {
			a.request(s, s.request)
		}
	}
	log := &apptest.Log{}
	log.ShowOnFailure(t)
	app, err := trips.Topology("").Build(stream.Config{Brokers: addrs, StateDir: state, Workers: 1, Logger: log.Logger()})
	require.NoError(t, err)
	running := apptest.Start(t, app.Run)
	require.NoError(t, wait.For(running.Running, streamruntest.Timeout, func() error { return a.serve(all, false, situation.outcome) }))
	running.Stop()
	_, err = run(t, addrs, trips.Topology(""), state) // no repeated start or reply is left unread
	require.NoError(t, err)
	if from == "state directory" {
		require.NotContains(t, log.String(), `level=WARN msg="local state`, "the state directory was not reused")
	}
	for _, s := range all {
		a.verify(s, from == "savepoint" && s.later != "")
	}
}

// TestWriteSagaFixture leaves the situations behind with the job and the savepoint command of a release:
//
//	WEIR_TESTS=integration go test ./internal/test/suite/upgrade -run TestWriteSagaFixture -write-sagas -release COMMIT
func TestWriteSagaFixture(t *testing.T) {
	if !*writeSagas {
		return
	}
	file := "testdata/" + *release + "-sagas.tar.gz"
	require.NoFileExists(t, file)
	t.Setenv("UPGRADE_JOB", "trips")
	program, streamrun, dir := build(t, released, "instance"), build(t, released, "../../../../cmd/streamrun"), t.TempDir()
	broker := kafkatest.Fake(t, kfake.DataDir(filepath.Join(dir, "broker")))
	a := newAgency(t, broker.ListenAddrs())
	a.createTopics()
	runUntil := func(status func(situation) string) {
		p := streamruntest.Launch(t, exec.Command(program, "-brokers", a.addrs[0], "-state-dir", filepath.Join(dir, "state"), "-workers", "1"))
		p.Eventually(t, func() error { return a.serve(situations, true, status) })
		require.NoError(t, p.Stop(t, syscall.SIGTERM))
	}
	for _, s := range situations {
		if s.saved != "" {
			a.start(s)
		}
	}
	runUntil(func(s situation) string { return s.saved })
	savepoints := filepath.Join(dir, "savepoints")
	require.NoError(t, streamruntest.Command(streamrun, "savepoint", "take", program, savepoints, "--brokers", a.addrs[0]))
	for _, s := range situations {
		if s.saved == "" {
			a.start(s)
		} else if s.later != "" {
			a.request(s, "cancel")
		}
	}
	runUntil(func(s situation) string { return cmp.Or(s.later, s.saved) })
	broker.Close()
	require.NoError(t, streamruntest.Command("tar", "-C", dir, "--owner=0", "--group=0", "-czf", file, "broker", "state", "savepoints"))
}

// An agency is the client and the participant of the trips. All its state is in the topics.
type agency struct {
	t      *testing.T
	addrs  []string
	client *kgo.Client
}

func newAgency(t *testing.T, addrs []string) *agency {
	return &agency{t, addrs, kafkatest.NewClient(t, addrs)}
}

func (a *agency) createTopics() {
	for _, topic := range []string{trips.Starts, trips.Replies, trips.Commands, trips.Statuses} {
		kafkatest.CreateTopic(a.t, a.addrs, topic, 2, map[string]string{"retention.ms": "-1"})
	}
}

func (a *agency) write(topic, key string, value []byte, headers stream.Headers) {
	record := &kgo.Record{Topic: topic, Key: []byte(key), Value: value, Headers: headers}
	require.NoError(a.t, a.client.ProduceSync(a.t.Context(), record).FirstErr())
}

func (a *agency) start(s situation) {
	a.write(trips.Starts, s.key, []byte("{}"), event.Meta{ID: "booked-" + s.key, Tenant: s.tenant}.Headers())
}

func (a *agency) request(s situation, action string) {
	a.write(trips.Replies, s.key, fmt.Appendf(nil, `{"action":%q}`, action), nil)
}

func (a *agency) read(topic string) []*kgo.Record {
	return slices.Concat(kafkatest.ReadAll(a.t, a.addrs, topic, kgo.ReadCommitted())...)
}

// owns reports whether a command or status belongs to the saga. A status of release 5542c78c has no tenant.
func (s situation) owns(r *kgo.Record) bool {
	meta, _ := event.Read(r.Headers)
	return string(r.Key) == s.key && (meta.Tenant == s.tenant || meta.Tenant == "" && s.tenant == "acme")
}

func (a *agency) commandsOf(s situation, records []*kgo.Record) (commands []saga.Command) {
	for _, r := range records {
		if s.owns(r) {
			c, err := saga.CommandOf(r.Headers)
			require.NoError(a.t, err)
			commands = append(commands, c)
		}
	}
	return commands
}

func (a *agency) statusesOf(s situation, records []*kgo.Record) (statuses []saga.Status[trips.Trip]) {
	for _, r := range records {
		if s.owns(r) {
			var status saga.Status[trips.Trip]
			require.NoError(a.t, json.Unmarshal(r.Value, &status))
			statuses = append(statuses, status)
		}
	}
	return statuses
}

func describeLast(statuses []saga.Status[trips.Trip]) string {
	if len(statuses) == 0 {
		return ""
	}
	s := statuses[len(statuses)-1]
	text := strings.TrimSpace(string(s.Phase) + " " + s.Step)
	if s.Stuck {
		return text + " stuck"
	} else if s.Reason != "" {
		return text + " with a reason"
	}
	return text
}

// serve answers each attempt that has no reply yet, and returns an error unless all sagas have the wanted status.
func (a *agency) serve(all []situation, hold bool, want func(situation) string) (err error) {
	answered := map[string]bool{}
	for _, r := range a.read(trips.Replies) {
		answered[string(r.Value)] = true
	}
	statuses, commands := a.read(trips.Statuses), a.read(trips.Commands)
	for _, s := range all {
		for _, c := range a.commandsOf(s, commands) {
			_, step, _ := strings.Cut(c.ID, ":")
			reply := c.Reply([]byte(`"`+c.ID+`"`), nil)
			if c.Attempt == 1 && step == s.refused {
				reply = c.Reply(nil, stream.Permanent(errors.New("no")))
			} else if c.Attempt == 1 && step == s.fails {
				reply = c.Reply(nil, errors.New("unavailable"))
			}
			if !answered[string(reply)] && !(hold && step == s.held) {
				a.write(trips.Replies, s.key, reply, nil)
			}
		}
		if got := describeLast(a.statusesOf(s, statuses)); got != want(s) {
			err = errors.Join(err, fmt.Errorf("saga %s %s is %q, want %q", s.tenant, s.key, got, want(s)))
		}
	}
	return err
}

// verify checks the commands and the outcome of a saga. One that is replayed must repeat what it did after the savepoint.
func (a *agency) verify(s situation, replayed bool) {
	commands, statuses := a.commandsOf(s, a.read(trips.Commands)), a.statusesOf(s, a.read(trips.Statuses))
	id, _, _ := strings.Cut(commands[0].ID, ":")
	var steps []string
	for _, c := range commands {
		if step := strings.TrimPrefix(c.ID, id+":"); !replayed || !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
		require.Equal(a.t, s.tenant, c.Tenant, c.ID)
	}
	require.Equal(a.t, s.commands, strings.Join(steps, " "), s.key)
	require.Equal(a.t, s.outcome(), describeLast(statuses), s.key)

	results := []string{"flight", "quote", "hotel", "pay", "ticket"}
	results = results[:cmp.Or(map[string]int{canceled: 2, declined: 3}[s.commands], len(results))]
	for i, step := range results {
		results[i] = `"` + id + ":" + step + `"`
	}
	require.Equal(a.t, results, statuses[len(statuses)-1].Data.Results, s.key)

	ends := slices.DeleteFunc(statuses, func(s saga.Status[trips.Trip]) bool { return s.Step != "" })
	require.Len(a.t, ends, map[bool]int{false: 1, true: 2}[replayed], "the final statuses of %s", s.key)
}
