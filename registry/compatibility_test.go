package registry_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/registry/internal/fake"
	"github.com/weirstream/weir/serde"
)

// Fields of a record.
const (
	id        = `{"name":"id","type":"string"}`
	tip       = `{"name":"tip","type":"int"}`
	tipOrZero = `{"name":"tip","type":"int","default":0}`
	longTip   = `{"name":"tip","type":"long"}`
	textTip   = `{"name":"tip","type":"string"}`
)

func record(fields ...string) string {
	return `{"type":"record","name":"Payment","fields":[` + strings.Join(fields, ",") + `]}`
}

// evolutions are histories of a schema, with the levels at which the last version is allowed: B(ackward), F(orward) and both (full),
// and in small letters their transitive forms. NONE allows all.
var evolutions = []struct {
	name     string
	versions []string
	allowed  string
}{
	{"add with a default", []string{record(id), record(id, tipOrZero)}, "B b F f FULL full"},
	{"add without a default", []string{record(id), record(id, tip)}, "F f"},
	{"remove what had a default", []string{record(id, tipOrZero), record(id)}, "B b F f FULL full"},
	{"remove what had no default", []string{record(id, tip), record(id)}, "B b"},
	{"widen", []string{record(id, tip), record(id, longTip)}, "B b"},
	{"narrow", []string{record(id, longTip), record(id, tip)}, "F f"},
	{"another type", []string{record(id, tip), record(id, textTip)}, ""},
	{"lose a default", []string{record(id), record(id, tipOrZero), record(id, tip)}, "B F f FULL"},
	{"remove after a default came", []string{record(id, tip), record(id, tipOrZero), record(id)}, "B b F FULL"},
	{"the same", []string{record(id), record(id)}, "B b F f FULL full"},
}

var levels = map[sr.CompatibilityLevel]string{
	sr.CompatBackward: "B", sr.CompatBackwardTransitive: "b", sr.CompatForward: "F", sr.CompatForwardTransitive: "f",
	sr.CompatFull: "FULL", sr.CompatFullTransitive: "full", sr.CompatNone: "",
}

// An incompatible schema fails Prepare with an error that names the field, and is not registered.
func TestCompatibility(t *testing.T) {
	for name, dialect := range dialects {
		t.Run(name, func(t *testing.T) { testCompatibility(t, dialect) })
	}
}

var dialects = map[string]fake.Dialect{"Confluent": fake.Confluent, "Karapace": fake.Karapace, "Redpanda": fake.Redpanda}

func testCompatibility(t *testing.T, dialect fake.Dialect) {
	for level, letter := range levels {
		for _, e := range evolutions {
			t.Run(fmt.Sprintf("%v/%s", level, e.name), func(t *testing.T) {
				s := newServer(t, srfake.WithGlobalCompat(level))
				s.Dialect = dialect
				before := e.versions[:len(e.versions)-1]
				for i, text := range before {
					s.SeedSchema("payments-value", i+1, i+1, sr.Schema{Schema: text})
				}
				payments := registry.Avro[map[string]any](s.open(), registry.Schema(e.versions[len(e.versions)-1]))
				dry := serde.PreparerOf(payments).Prepare(t.Context(), serde.Use{Topic: "payments", Write: true, Dry: true})
				err := prepareWrite(t, payments, "payments")
				require.Equal(t, err == nil, dry == nil, "dry run: %v", dry)
				_, isNew := s.GetSchema("payments-value", len(before)+1)
				if level == sr.CompatNone || strings.Contains(" "+e.allowed+" ", " "+letter+" ") {
					require.NoError(t, err)
					require.Equal(t, e.name != "the same", isNew)
					return
				}
				require.ErrorContains(t, err, "topic payments, subject payments-value")
				require.ErrorContains(t, err, fmt.Sprintf("at level %v: consumers with", level))
				require.ErrorContains(t, err, "tip")
				require.False(t, isNew)
			})
		}
	}
}

// JSON Schema has no local compatibility check, so the error quotes the registry.
func TestIncompatibilityErrorQuotesRegistry(t *testing.T) {
	s := newServer(t)
	s.SeedSchema("payments-value", 1, 1, sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object"}`})
	s.Refuse = `PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at #/properties/tip`
	payments := registry.JSON[order](s.open())
	err := serde.PreparerOf(payments).Prepare(t.Context(), serde.Use{Topic: "payments", Write: true})
	require.ErrorContains(t, err, "at level BACKWARD: PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at #/properties/tip")
}

func TestCompatibilityOptionOnNewSubjectOfEachRegistry(t *testing.T) {
	for name, dialect := range dialects {
		s := newServer(t)
		s.Dialect = dialect
		require.NoError(t, prepareWrite(t, registry.Avro[order](s.open(registry.Compatibility(sr.CompatFull))), "new"), name)
		require.Equal(t, sr.CompatFull, s.client().Compatibility(t.Context(), "new-value")[0].Level, name)
	}
}

func TestCompatibilityOptionSetsOnlyNewSubjects(t *testing.T) {
	s := newServer(t)
	level := func(subject string) sr.CompatibilityLevel {
		return s.client().Compatibility(sr.WithParams(t.Context(), sr.DefaultToGlobal), subject)[0].Level
	}
	full := registry.Avro[order](s.open(registry.Compatibility(sr.CompatFull)))
	use := serde.Use{Topic: "new", Write: true, Dry: true}
	require.NoError(t, serde.PreparerOf(full).Prepare(t.Context(), use))
	require.Equal(t, sr.CompatBackward, level("new-value"), "a dry run changes nothing")
	require.False(t, s.SubjectExists("new-value"))
	use.Dry = false
	for range 2 { // the second call finds the level already set
		require.NoError(t, serde.PreparerOf(full).Prepare(t.Context(), use))
		require.Equal(t, sr.CompatFull, level("new-value"))
	}

	prepare(t, registry.Avro[order](s.open()), "old")
	err := serde.PreparerOf(full).Prepare(t.Context(), serde.Use{Topic: "old", Write: true})
	require.ErrorContains(t, err, "the subject has compatibility level BACKWARD, but the application requires FULL")
	require.Equal(t, sr.CompatBackward, level("old-value"))
}

// With Register(false), Prepare fails until the schema is registered externally.
func TestRegisterFalse(t *testing.T) {
	s := newServer(t)
	locked := registry.Avro[order](s.open(registry.Register(false)))
	use := serde.Use{Topic: "orders", Write: true}
	require.ErrorContains(t, serde.PreparerOf(locked).Prepare(t.Context(), use), "is not registered and auto-registration is disabled")
	require.False(t, s.SubjectExists("orders-value"))
	prepare(t, registry.Avro[order](s.open()), "orders")
	prepare(t, locked, "orders")
}

func TestPrepareRejectsUnreadableInputSchema(t *testing.T) {
	s := newServer(t)
	use := serde.Use{Topic: "orders"}
	orders := registry.Avro[order](s.open())
	require.NoError(t, serde.PreparerOf(orders).Prepare(t.Context(), use), "the subject does not exist yet")
	s.SeedSchema("orders-value", 1, 7, sr.Schema{Schema: `{"type":"record","name":"order","fields":[{"name":"id","type":"string"}]}`})
	err := serde.PreparerOf(orders).Prepare(t.Context(), use)
	require.ErrorContains(t, err, "the Go type cannot decode values of the latest schema, version 1")
	require.ErrorContains(t, err, "total")
}

func TestSourceWhoseLatestJSONSchemaHasAnotherTypeIsRefused(t *testing.T) {
	type line struct {
		SKU    string
		Amount json.Number
		Count  int `json:",string"`
		At     time.Time
		Parts  []line
	}
	for properties, want := range map[string]string{
		`"SKU":{"type":"integer"}`:                                    "SKU",
		`"sku":{"oneOf":[{"type":"null"},{"type":"integer"}]}`:        "sku",
		`"Parts":{"items":{"properties":{"SKU":{"type":"boolean"}}}}`: "Parts.SKU",
		`"SKU":{"type":["integer","string"]},"Amount":{"type":"string"},"Count":{"type":"string"},"At":{"type":"string"},` +
			`"Parts":{"type":"array","items":{"$ref":"#"}},"other":{"type":"integer"}`: "",
	} {
		s := newServer(t)
		s.SeedSchema("lines-value", 1, 7, sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","properties":{` + properties + `}}`})
		err := serde.PreparerOf(registry.JSON[line](s.open())).Prepare(t.Context(), serde.Use{Topic: "lines"})
		if want == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, "the Go type cannot decode values of the latest schema, version 1")
		require.ErrorContains(t, err, want)
	}
}
