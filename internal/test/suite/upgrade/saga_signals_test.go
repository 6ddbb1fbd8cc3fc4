//go:build unix

package upgrade

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/internal/test/suite/upgrade/parcels"
	"github.com/weirstream/weir/internal/test/suite/upgrade/trips"
	"github.com/weirstream/weir/stream"
)

var writeSignals = flag.Bool("write-signals", false, "write testdata/RELEASE-signals.tar.gz with the commit that -release names")

// A parcel is a saga that gets signals before and after an upgrade. Each ends with the signal "door".
type parcel struct {
	situation
	before, after []string
}

var allParcels = []parcel{
	{situation{key: "before-start"}, []string{"door"}, []string{"surplus"}},
	{situation{key: "before-step", held: "ship", saved: "running ship"}, []string{"door"}, []string{"surplus"}},
	{situation{key: "to-be-refused", held: "ship", saved: "running ship"}, []string{"failed"}, []string{"door"}},
	{situation{key: "waiting", saved: "running delivery"}, nil, []string{"door"}},
	{situation{key: "refused", saved: "running delivery stuck"}, []string{"failed"}, []string{"door"}},
	{situation{key: "consumed", held: "bill", saved: "running bill"}, []string{"door"}, nil},
	{situation{key: "completed", saved: "completed"}, []string{"door"}, []string{"surplus"}},
}

func parcelSituations() (all []situation) {
	for _, p := range allParcels {
		all = append(all, p.situation)
	}
	return all
}

func (a *agency) scan(p parcel, scans []string) {
	for _, scan := range scans {
		a.write(parcels.Scans, p.key, []byte(scan), nil)
	}
}

// hasSignals returns an error unless the reply topic has exactly the wanted signals with an outcome.
func (a *agency) hasSignals(outcome string, want ...string) error {
	var got []string
	for _, r := range a.read(trips.Replies) {
		var m struct {
			Signal, Outcome string
			Data            []byte `json:"data_base64"`
		}
		require.NoError(a.t, json.Unmarshal(r.Value, &m))
		if m.Signal != "" && m.Outcome == outcome {
			got = append(got, string(m.Data))
		}
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("the signals with the outcome %q are %q, want %q", outcome, got, want)
	}
	return nil
}

func TestSignalsOfEarlierVersions(t *testing.T) { forFixtures(t, "signals", continueParcels) }

func continueParcels(t *testing.T, file string) {
	for _, from := range []string{"state", "changelog"} {
		t.Run("from its "+from, func(t *testing.T) {
			dir, addrs := openFixture(t, file)
			plan, err := changeplan.Compare(t.Context(), commandJob(t, addrs, parcels.Topology(), io.Discard), "")
			require.NoError(t, err)
			require.Empty(t, plan.Exclusive, "an unchanged job could not roll")
			a, log := newAgency(t, addrs), &apptest.Log{}
			log.ShowOnFailure(t)
			for _, p := range allParcels {
				a.start(p.situation)
				a.scan(p, p.after)
			}
			app, err := parcels.Topology().Build(stream.Config{Brokers: addrs, StateDir: filepath.Join(dir, from), Workers: 1, Logger: log.Logger()})
			require.NoError(t, err)
			running := apptest.Start(t, app.Run)
			require.NoError(t, wait.For(running.Running, streamruntest.Timeout, func() error {
				return errors.Join(a.serve(parcelSituations(), false, situation.outcome), a.hasSignals("unmatched", "surplus", "surplus", "surplus"))
			}))
			running.Stop()
			for _, s := range parcelSituations() {
				statuses := a.statusesOf(s, a.read(trips.Statuses))
				require.Equal(t, []string{"door"}, statuses[len(statuses)-1].Data.Results, s.key)
				require.Len(t, a.commandsOf(s, a.read(trips.Commands)), 2, s.key)
			}
		})
	}
}

// TestWriteSignalFixture leaves the parcels behind with the job of a release:
//
//	WEIR_TESTS=integration go test ./internal/test/suite/upgrade -run TestWriteSignalFixture -write-signals -release COMMIT
func TestWriteSignalFixture(t *testing.T) {
	if !*writeSignals {
		return
	}
	file := "testdata/" + *release + "-signals.tar.gz"
	require.NoFileExists(t, file)
	t.Setenv("UPGRADE_JOB", "parcels")
	program, dir := build(t, released, "instance"), t.TempDir()
	broker := kafkatest.Fake(t, kfake.DataDir(filepath.Join(dir, "broker")))
	a := newAgency(t, broker.ListenAddrs())
	a.createTopics()
	kafkatest.CreateTopic(t, a.addrs, parcels.Scans, 2, map[string]string{"retention.ms": "-1"})
	var scans []string
	for _, p := range allParcels {
		a.scan(p, p.before)
		scans = append(scans, p.before...)
	}
	job := streamruntest.Launch(t, exec.Command(program, "-brokers", a.addrs[0], "-state-dir", filepath.Join(dir, "state"), "-workers", "1"))
	job.Eventually(t, func() error { return a.hasSignals("", scans...) })
	for _, s := range parcelSituations() {
		if s.saved != "" {
			a.start(s)
		}
	}
	job.Eventually(t, func() error { return a.serve(parcelSituations(), true, func(s situation) string { return s.saved }) })
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	a.start(allParcels[0].situation) // its signal would have expired for a start that the test writes
	broker.Close()
	require.NoError(t, streamruntest.Command("tar", "-C", dir, "--owner=0", "--group=0", "-czf", file, "broker", "state"))
}
