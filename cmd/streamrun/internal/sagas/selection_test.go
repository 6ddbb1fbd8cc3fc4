package sagas_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/sagas"
	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestRetryAndSkipSelectManySagas(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]Order{
		"a": {Fail: 1, Note: " in Oslo"}, "b": {Fail: 1, Note: " in Oslo"}, "c": {Fail: 9, Note: " in Rome"}, "d": {Fail: 9, Note: " in Rome"},
		"e": {Fail: 9},
	})
	s.await("list JOB --stuck", "bank is down", 5)
	s.await("list JOB --stuck --step charge --reason-contains Rome", "bank is down", 2)
	for _, c := range [][2]string{
		{"retry JOB a --step charge", "error: --step and --reason-contains select among all stuck sagas; use them with --all"},
		{"skip JOB --all --step= --yes", "error: --step is empty"},
		{"retry JOB --all --step reserve", "Retries requested: 0.\n"},
		{"retry JOB --all --tenant acme", "Retries requested: 0.\n"},
		{"skip JOB --all --step reserve --reason-contains Rome", "Skips requested: 0.\n"},
		{"skip JOB --all", "checkout: step charge: 5 stuck\nContinue these sagas, 5 in all, as if their steps had succeeded? [y/N] \n" +
			"error: not confirmed"},
		{"retry JOB --all --reason-contains Oslo", "Retries requested: 2.\n"},
		{"skip JOB --all --step charge --reason-contains Rome --yes", "checkout: step charge: 2 stuck\nSkips requested: 2.\n"},
	} {
		require.Contains(t, s.run(c[0]), c[1], c[0])
	}
	s.await("list JOB --all", " completed ", 4)
	require.Contains(t, s.run("list JOB --stuck"), "checkout e running, stuck")
}

func (s *shop) produce(topic, key string, value any, meta event.Meta) {
	text, err := json.Marshal(value)
	require.NoError(s.t, err)
	kafkatest.Produce(s.t, s.addrs, &kgo.Record{
		Topic: topic, Key: []byte(key), Value: text, Headers: meta.Headers(), Partition: flow.Murmur2.Place([]byte(key), partitions),
	})
}

func TestOperatorSelectsTenantOfSharedKey(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]Order{"alone": {}})
	start := func(key, tenant string, o Order) {
		o.Note = " for " + tenant
		s.produce("orders", key, o, event.Meta{ID: "placed", Tenant: tenant})
	}
	start("a", "acme", Order{})
	start("a", "globex", Order{Fail: 1})
	start("a", "initech", Order{Fail: 9})
	start("b", "acme", Order{Fail: 9})
	start("b", "globex", Order{Fail: 9})
	start("c", "acme", Order{Wait: true})
	start("c", "globex", Order{Wait: true})
	s.await("list JOB", "\n", 1+6)
	s.await("list JOB --all", " completed ", 2)
	stuck := s.await("list JOB --stuck", "bank is down", 4)
	require.Contains(t, stuck, "checkout a initech running, stuck charge 1 TIME step charge failed: bank is down for initech\n")
	s.await("list JOB --stuck --tenant globex", "bank is down for globex", 2)

	response, err := http.Get(s.serveConsole() + "/api/stuck-sagas")
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	var shown struct {
		Sagas []struct{ Tenant, Data string }
	}
	require.NoError(t, json.Unmarshal(body, &shown), "%s", body)
	require.Len(t, shown.Sagas, 4)
	for _, saga := range shown.Sagas {
		require.Contains(t, saga.Data, " for "+saga.Tenant)
	}

	for _, c := range [][2]string{
		{"show JOB a --saga checkout", `error: key "a" has sagas of several tenants; select one with --tenant: "acme", "globex", "initech"`},
		{"skip JOB b --saga checkout --yes", "select one with --tenant"},
		{"show JOB a --saga checkout --tenant hooli", `error: key "a" has no saga of tenant "hooli"`},
		{"show JOB a --saga checkout --tenant initech", `"Note":" for initech"`},
		{"show JOB b --saga checkout --tenant acme", `"Note":" for acme"`},
		{"show JOB alone --saga checkout", "Phase: completed"},
		{"retry JOB a --saga checkout --tenant globex", `Done: saga a of tenant "globex" is `},
		{"skip JOB b --saga checkout --tenant globex --yes", `Done: saga b of tenant "globex" is completed.`},
		{"cancel JOB c --saga returns --tenant globex --yes", `Done: saga c of tenant "globex" is compensat`},
		{"skip JOB --all --tenant initech --yes", "Skips requested: 1.\n"},
	} {
		require.Contains(t, s.run(c[0]), c[1], c[0])
	}
	open := s.await("list JOB", "\n", 1+2)
	require.Contains(t, open, "checkout b acme running, stuck")
	require.Contains(t, open, "returns c acme running")
}

func TestEndedSagaThatIsStuckIsListedAndSkipped(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]Order{"a": {}, "b": {}})
	s.await("list JOB --all", " completed ", 2)
	for _, key := range []string{"a", "b"} {
		var out strings.Builder
		require.NoError(t, s.command(sagas.Command(), &out, "show", "JOB", key, "--saga", "checkout", "--json").ExecuteContext(t.Context()))
		var state sagas.State
		require.NoError(t, json.Unmarshal([]byte(out.String()), &state))
		s.produce("checkout-replies", key, map[string]string{"id": state.ID + ":reserve:undo", "outcome": "done"}, event.Meta{})
	}
	s.await("list JOB", "completed, stuck", 2)
	s.await("list JOB --stuck", "completed, stuck", 2)
	for _, c := range [][2]string{
		{"retry JOB a --saga checkout", "error: an ended saga has no command to retry"},
		{"retry JOB --all", "Retries requested: 0.\nStuck sagas that have ended, and that only skip resolves: 2.\n"},
		{"skip JOB a --saga checkout --yes", "Done: saga a is completed.\n"},
		{"skip JOB --all --yes", "checkout: completed: 1 stuck\nSkips requested: 1.\n"},
	} {
		require.Contains(t, s.run(c[0]), c[1], c[0])
	}
	s.await("list JOB", "No saga matches.", 1)
}
