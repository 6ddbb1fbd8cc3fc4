//go:build unix

package upgrade

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/internal/test/suite/upgrade/trips"
	"github.com/weirstream/weir/stream"
)

const renamedSagaFixture = "testdata/renamed-saga.tar.gz"

// The two releases derive different IDs for a renamed saga. In the fixture, they have taken turns, as they can for one task during a
// rollout. Each has taken a savepoint after its first turn.
var renamedSagaTurns = []string{"c6150998", "4587dafa", "c6150998", "4587dafa"}

// renamedSagasOf returns the sagas that start in a turn.
func renamedSagasOf(turn int) []situation {
	all := []situation{
		{key: "completed", saved: "completed", commands: booked},
		{key: "compensated", refused: "pay", saved: "compensated with a reason", commands: declined},
		{key: "unanswered", held: "flight", saved: "running flight", commands: booked},
		{key: "no-event-id", held: "pay", saved: "running pay", commands: booked},
		{key: "shared", tenant: "initech", held: "hotel", saved: "running hotel", commands: booked},
		{key: "shared", tenant: "globex", held: "flight", saved: "running flight", commands: booked},
	}
	for i := range all {
		all[i].key += fmt.Sprint("-", turn)
	}
	return all
}

func (a *agency) startRenamedSagas(all []situation) {
	for _, s := range all {
		if strings.HasPrefix(s.key, "no-event-id") {
			a.write(trips.Starts, s.key, []byte("{}"), nil)
		} else {
			a.start(s)
		}
	}
}

// finishRenamedSagas repeats all starts, and runs the job until each saga has ended under its first ID.
func (a *agency) finishRenamedSagas() {
	t, log, state := a.t, &apptest.Log{}, a.t.TempDir()
	log.ShowOnFailure(t)
	var all []situation
	for turn := range renamedSagaTurns {
		all = append(all, renamedSagasOf(turn)...)
	}
	a.startRenamedSagas(all)
	app, err := trips.Renamed().Build(stream.Config{Brokers: a.addrs, StateDir: state, Workers: 1, Logger: log.Logger()})
	require.NoError(t, err)
	running := apptest.Start(t, app.Run)
	require.NoError(t, wait.For(running.Running, streamruntest.Timeout, func() error { return a.serve(all, false, situation.outcome) }))
	running.Stop()
	rest, err := run(t, a.addrs, trips.Renamed(), state)
	require.NoError(t, err)

	records := a.read(trips.Commands)
	for _, s := range all {
		commands := a.commandsOf(s, records)
		id, _, _ := strings.Cut(commands[0].ID, ":")
		var steps []string
		for _, c := range commands {
			if step := strings.TrimPrefix(c.ID, id+":"); !slices.Contains(steps, step) {
				steps = append(steps, step)
			}
		}
		require.Equal(t, s.commands, strings.Join(steps, " "), "%s %s", s.tenant, s.key)
	}
	require.NotContains(t, log.String()+rest, "cannot start a saga", "a repeated start was taken for another event")
}

func TestRenamedSagaOfEarlierVersionsRolls(t *testing.T) {
	_, addrs := openFixture(t, renamedSagaFixture)
	plan, err := changeplan.Compare(t.Context(), commandJob(t, addrs, trips.Renamed(), io.Discard), "")
	require.NoError(t, err)
	require.Empty(t, plan.Exclusive)
	newAgency(t, addrs).finishRenamedSagas()
}

func TestRenamedSagaOfEarlierVersionsKeepsItsCommandIDsInARestore(t *testing.T) {
	for name, c := range map[string]struct {
		version string
		crashAt restore.Point
	}{
		"c6150998":    {version: "c6150998"},
		"4587dafa":    {version: "4587dafa"},
		"interrupted": {version: "c6150998", crashAt: restore.AfterDelete},
	} {
		t.Run(name, func(t *testing.T) {
			dir, addrs := openFixture(t, renamedSagaFixture)
			saved, err := filepath.Glob(filepath.Join(dir, "savepoints", c.version, "*"))
			require.NoError(t, err)
			require.Len(t, saved, 1)
			restorer := commandJob(t, addrs, trips.Renamed(), io.Discard)
			options := restore.Options{Savepoint: saved[0], ReplayOutputs: true, ReplayInto: []string{"trip"}, NoBackup: true, Execute: true}
			if c.crashAt != "" {
				crashing, errCrash := options, errors.New("crash")
				crashing.Hook = func(p restore.Point) error { return map[restore.Point]error{c.crashAt: errCrash}[p] }
				require.ErrorIs(t, restore.Run(t.Context(), restorer, crashing), errCrash)
			}
			require.NoError(t, restore.Run(t.Context(), restorer, options))
			newAgency(t, addrs).finishRenamedSagas()
		})
	}
}
