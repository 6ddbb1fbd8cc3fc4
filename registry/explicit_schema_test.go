package registry_test

import (
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
)

func TestAvroStructMayOmitDefaultedFields(t *testing.T) {
	type line struct {
		Item  string  `avro:"item"`
		Price big.Rat `avro:"price"`
	}
	type cart struct {
		ID    uuid    `avro:"id"`
		Lines []line  `avro:"lines"`
		Best  *line   `avro:"best"`
		Worst *line   `avro:"worst"`
		Tip   int32   `avro:"tip,omitzero"`
		Note  *string `avro:"note"`
	}
	lineSchema := named("line", field("item", `"string"`), `{"name":"count","type":"int","default":1}`, field("price", decimal(9, 2)))
	schema := strings.Replace(named("cart", field("id", `"string"`), `{"name":"currency","type":"string","default":"EUR"}`,
		field("lines", `{"type":"array","items":`+lineSchema+`}`), field("best", `["null","line"]`), field("worst", `["null","line"]`),
		`{"name":"tip","type":"int","default":5}`, field("note", `["null","string"]`)), `"cart"`, `"cart","namespace":"com.acme"`, 1)
	s := newServer(t)
	carts := registry.Avro[cart](s.open(), registry.Schema(schema))
	tea := line{"tea", *big.NewRat(5, 2)}
	data := encode(t, carts, "t", cart{Lines: []line{tea}, Best: &tea})
	require.NoError(t, prepareRead(t, carts, "t"))
	requireDecodes(t, carts, data, cart{Lines: []line{tea}, Best: &tea, Tip: 5})
	full := map[string]any{"item": "tea", "count": int32(1), "price": &tea.Price}
	requireDecodes(t, registry.Avro[map[string]any](s.open(), registry.Schema(schema)), data, map[string]any{
		"id": strings.Repeat("0", 32), "currency": "EUR", "lines": []any{full}, "best": full, "worst": nil, "tip": int32(5), "note": nil,
	})
}

func TestExplicitSchemaMismatchFailsStartup(t *testing.T) {
	s := newServer(t)
	avroOf := func(fields ...string) any {
		return registry.Avro[order](s.open(), registry.Schema(named("order", fields...)))
	}
	jsonOf := func(members string) any {
		return registry.JSON[order](s.open(), registry.Schema(`{"type":"object",`+members+`}`))
	}
	boxed := func(schema string) registry.SerdeOption { return registry.Schema(boxOf(schema)) }
	total := field("total", `"double"`)
	for _, c := range []struct {
		serde    any
		want     string
		readable bool
	}{
		{avroOf(id, total, tip), "field tip: the field has no default", true},
		{avroOf(id), "the schema has no field total", true},
		{avroOf(id, `{"name":"totl","type":"double","default":0}`), "the struct has none for totl", false},
		{avroOf(field("id", `"long"`), total), "field id: the Go type string does not match the schema's type long", false},
		{avroOf(field("id", `["null","boolean","long"]`), total), "field id: the Go type string matches no branch", false},
		{avroOf(field("id", named("inner", tip)), total), "field id: the Go type string does not match", false},
		{registry.Avro[box[[]time.Time]](s.open(), boxed(`{"type":"array","items":"long"}`)), "field v: the Go type time.Time", false},
		{registry.Avro[box[*bool]](s.open(), boxed(`["null","string"]`)), "field v: the Go type bool", false},
		{jsonOf(`"required":["tip"]`), "field tip: the property is required", true},
		{jsonOf(`"properties":{"id":{"type":"integer"}}`), "field id: the Go type is written as a JSON string", true},
		{jsonOf(`"properties":{"id":{}},"additionalProperties":false`), "field total: the schema does not allow", true},
	} {
		require.ErrorContains(t, prepareWrite(t, c.serde, "t"), c.want)
		require.Equal(t, c.readable, prepareRead(t, c.serde, "t") == nil, c.want)
	}
	require.False(t, s.SubjectExists("t-value"))
}

func TestExplicitJSONSchemaIsEnforcedWhenEncoding(t *testing.T) {
	orders := registry.JSON[order](newServer(t).open(), registry.Schema(`{"type":"object","required":["id","currency"],
		"properties":{"total":{"type":"number","minimum":0},"currency":{"type":"string","default":"EUR"}}}`))
	require.JSONEq(t, `{"id":"a","total":1.5,"currency":"EUR"}`, string(encode(t, orders, "t", order{"a", 1.5})[5:]))
	out, err := orders.Append([]byte("x"), order{"a", -1})
	require.ErrorContains(t, err, "at '/total': minimum")
	require.Equal(t, "x", string(out))
}

func TestExplicitSchemaRefersToOtherSubjects(t *testing.T) {
	type priced struct {
		Order order `avro:"order" json:"order"`
	}
	s := newServer(t)
	s.add("avro-order", sr.TypeAvro, named("com.acme.order", id, field("total", `"double"`), tipOrZero))
	s.add("json-order", sr.TypeJSON, `{"type":"object","properties":{"total":{"minimum":0}}}`)
	for topic, open := range map[string]func(version int) serde.Serde[priced]{
		"avro": func(version int) serde.Serde[priced] {
			return registry.Avro[priced](s.open(), registry.Schema(named("priced", field("order", `"com.acme.order"`))),
				registry.References(sr.SchemaReference{Name: "com.acme.order", Subject: "avro-order", Version: version}))
		},
		"json": func(version int) serde.Serde[priced] {
			return registry.JSON[priced](s.open(), registry.Schema(`{"title":"priced","properties":{"order":{"$ref":"../order.json"}}}`),
				registry.References(sr.SchemaReference{Name: "../order.json", Subject: "json-order", Version: version}))
		},
	} {
		writer, v := open(-1), priced{order{"a", 1}}
		require.Equal(t, "registry-"+strings.ToUpper(topic)+":priced", serde.Describe(writer))
		requireDecodes(t, open(1), encode(t, writer, topic, v), v)
		registered, _ := s.GetSchema(topic+"-value", 1)
		require.Len(t, registered.References, 1)
		require.Equal(t, 1, registered.References[0].Version)
		if _, err := writer.Append(nil, priced{order{"a", -1}}); topic == "json" {
			require.ErrorContains(t, err, "minimum")
		}
		require.ErrorContains(t, prepareWrite(t, open(2), topic), "version 2 of subject "+topic+"-order: not found")
	}
}

func TestAvroSubjectIsFullName(t *testing.T) {
	s := newServer(t)
	prepare(t, registry.Avro[map[string]any](s.open(), registry.Schema(named("com.acme.Order", id)), registry.ByRecord()), "t")
	require.True(t, s.SubjectExists("com.acme.Order"))
}

func TestAvroSchemasThatRegistriesAcceptAreReadable(t *testing.T) {
	type event struct {
		At time.Time `avro:"at"`
	}
	at := field("at", micros)
	for _, schema := range []string{
		named("com.my-company.event", at, field("x", `"string"`)),
		named("com.2026.größe.event", at, field("my-field", `"string"`)),
		named("event", at, `{"name":"x","type":"string","default":null}`),
		named("event", at, `{"name":"x","type":["null","int"],"default":"null"}`),
		named("event", at, field("x", `{"type":"bytes","logicalType":"decimal","scale":2}`)),
		named("event", at, field("x", decimal(2, 5))),
		named("event", at, `{"name":"x","type":"string","doc":null,"order":"ASCENDING","aliases":["a b"]}`),
		named("event", at, field("x", `{"type":"string","avro.java.string":"String"}`)),
	} {
		s := newServer(t)
		data := withID(s.add("t-value", sr.TypeAvro, schema), []byte{2, 0})
		for _, opts := range [][]registry.SerdeOption{nil, {registry.Schema(schema)}} {
			events := registry.Avro[event](s.open(), opts...)
			require.NoError(t, prepareRead(t, events, "t"), schema)
			requireDecodes(t, events, data, event{time.UnixMicro(1).UTC()})
		}
	}
}

func TestJSONSchemasThatRegistriesAcceptAreReadable(t *testing.T) {
	for schema, invalid := range map[string]string{
		`{"properties":{"id":{"pattern":"^(?!x)\\w+$"}}}`:                                     `{"id":"xa"}`,
		`{"properties":{"id":{"pattern":"^(?<n>.)\\k<n>\\u0041?$"}}}`:                         `{"id":"ab"}`,
		`{"patternProperties":{"(?<=t)otal":{"minimum":0}}}`:                                  `{"total":-1}`,
		`{"properties":{"pair":{"items":[{"type":"string"}]}}}`:                               `{"pair":[1]}`,
		`{"properties":{"total":{"minimum":0,"exclusiveMinimum":true}}}`:                      `{"total":0}`,
		`{"$id":"http://example.com/o","properties":{"id":{"$id":"#/p/id","type":"string"}}}`: `{"id":null}`,
		`{"$schema":"http://example.com/custom","required":["id"]}`:                           `{}`,
		`{"required":["id","id"],"properties":{"id":{"required":true}}}`:                      `{"id":1}`,
		`{"properties":{"id":{"pattern":"^\\p{javaLowerCase}++$"}}}`:                          `{"id":1}`,
	} {
		s := newServer(t)
		id, orders := s.add("t-value", sr.TypeJSON, schema), registry.JSON[order](s.open())
		require.NoError(t, prepareRead(t, orders, "t"), schema)
		requireDecodes(t, orders, withID(id, []byte(`{"id":"aa","total":1}`)), order{"aa", 1})
		_, err := decode(t, orders, withID(id, []byte(invalid)))
		require.Error(t, err, schema)
	}
}
