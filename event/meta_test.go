package event_test

import (
	"math"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/stream"
)

var full = event.Meta{
	ID: "e1", Type: "paid", Source: "/shop", Tenant: "acme", Aggregate: "order", AggregateID: "7/ü", Correlation: "c1", Causation: "c2",
	Version: math.MaxInt64, Schema: 3, Time: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC),
}

func headers(pairs ...string) (h stream.Headers) {
	for i := 0; i < len(pairs); i += 2 {
		h = h.With(pairs[i], []byte(pairs[i+1]))
	}
	return h
}

func TestHeaderNamesAreStable(t *testing.T) {
	require.Equal(t, headers("event-id", "e1", "event-type", "paid", "event-source", "/shop", "tenant", "acme", "aggregate", "order",
		"aggregate-id", "7/ü", "aggregate-version", "9223372036854775807", "correlation-id", "c1", "causation-id", "c2",
		"schema-version", "3", "event-time", "2026-01-02T03:04:05.000000006Z"), full.Headers())
	require.Equal(t, headers("ce_specversion", "1.0", "ce_id", "e1", "ce_type", "paid", "ce_source", "/shop", "ce_tenant", "acme",
		"ce_aggregate", "order", "ce_subject", "7/ü", "ce_aggregateversion", "9223372036854775807", "ce_correlationid", "c1",
		"ce_causationid", "c2", "ce_schemaversion", "3", "ce_time", "2026-01-02T03:04:05.000000006Z"), full.CloudEvents())
	require.Empty(t, event.Meta{}.Headers())
}

func TestReadReturnsWhatWasWritten(t *testing.T) {
	for _, want := range []event.Meta{full, {ID: "only"}, {ID: "1", Version: -1}} {
		for _, h := range []stream.Headers{want.Headers(), want.CloudEvents(), want.Replace(full.CloudEvents()), want.Replace(full.Headers())} {
			got, err := event.Read(h)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	}
}

func TestReadPrefersOutboxHeadersAndTheLastOfAKey(t *testing.T) {
	got, err := event.Read(headers("event-id", "1", "event-id", "2", "ce_id", "3", "ce_type", "paid", "ce_time", "2026-01-02t04:04:05+01:00"))
	require.NoError(t, err)
	require.Equal(t, event.Meta{ID: "2", Type: "paid", Time: full.Time.Truncate(time.Second)}, got)
}

func TestReadRejectsMalformedHeaders(t *testing.T) {
	for want, h := range map[string]stream.Headers{
		"no event-id or ce_id":         headers("event-id", ""),
		`aggregate-version is "1.5"`:   headers("event-id", "1", "aggregate-version", "1.5"),
		`ce_schemaversion is "x"`:      headers("ce_id", "1", "ce_schemaversion", "x"),
		"not an RFC 3339 timestamp":    headers("event-id", "1", "event-time", "yesterday"),
		"only CloudEvents 1.0 is supp": headers("ce_id", "1", "ce_specversion", "0.3"),
	} {
		m, err := event.Read(h.With("tenant", []byte("acme")))
		require.ErrorContains(t, err, want)
		require.True(t, flow.IsPermanent(err))
		require.Equal(t, "acme", m.Tenant)
	}
}

func TestReadAcceptsOnlyTimesThatCanBeWrittenAgain(t *testing.T) {
	for _, text := range []string{"0000-01-01T00:00:00Z", "9999-12-31T23:59:59.999999999Z"} {
		h := headers("event-id", "1", "event-time", text)
		m, err := event.Read(h)
		require.NoError(t, err)
		require.Equal(t, h, m.Headers())
	}
	for _, text := range []string{"0000-01-01T00:00:00+00:01", "9999-12-31T23:59:00-00:01"} {
		m, err := event.Read(headers("event-id", "1", "event-time", text))
		require.ErrorContains(t, err, "outside the years 0 to 9999")
		require.True(t, flow.IsPermanent(err))
		require.Equal(t, event.Meta{ID: "1"}, m)
	}
}

func TestReplaceKeepsOtherHeadersAndItsInput(t *testing.T) {
	in := headers("event-id", "old", "traceparent", "t", "ce_custom", "x", "tenant", "old")
	require.Equal(t, headers("traceparent", "t", "event-id", "new"), event.Meta{ID: "new"}.Replace(in))
	require.Equal(t, headers("event-id", "old", "traceparent", "t", "ce_custom", "x", "tenant", "old"), in)
}

// Consumers store these IDs to detect duplicates, so they must never change.
func TestDerivedIDsAreStable(t *testing.T) {
	require.Equal(t, event.Meta{
		ID: "d4bf23b0-26d9-842b-95ad-cd550acc1b07", Type: "charge", Tenant: "acme", Correlation: "c1", Causation: "e1",
	}, full.Child("charge", 0))
	require.Equal(t, "3c7a2682-9bc7-807c-96ea-6523ed606cf0", event.Meta{ID: "e1"}.Child("", -1).ID)
	require.Equal(t, "cf71fbd4-0392-89c7-b53c-ae0753167baa", full.Child("charge", 0).Child("refund", 2).ID)
}

func TestDerivedIDsDifferWithEveryInput(t *testing.T) {
	seen, parts := map[uuid.UUID]bool{}, []string{"", "a", "b", "ab"}
	for i := range 4 * 4 * 4 * 3 * 2 {
		parent := event.Meta{Source: parts[i%4], Tenant: parts[i/4%4], ID: parts[1+i/64%3]}
		id := uuid.MustParse(parent.Child(parts[i/16%4], i/192).ID)
		require.False(t, seen[id])
		seen[id] = true
	}
	require.Empty(t, event.Meta{}.Child("charge", 0).ID)
}
