package registry_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/registry/internal/shop"
	"github.com/weirstream/weir/serde"
)

// Paid and Refunded differ only in their names.
type (
	Event interface{ isEvent() }
	Paid  struct {
		ID string `avro:"id" json:"id"`
	}
	Refunded Paid
	PaidV2   Paid
)

func (Paid) isEvent()     {}
func (Refunded) isEvent() {}

var strategies = map[string][]registry.SerdeOption{
	"topic": nil, "record": {registry.ByRecord()}, "topic and record": {registry.ByTopicAndRecord()},
}

func TestOtherJSONEventTypeIsAnError(t *testing.T) {
	for written, writing := range strategies {
		for read, reading := range strategies {
			t.Run(written+"/"+read, func(t *testing.T) {
				s := newServer(t)
				refunded := encode(t, registry.JSON[Refunded](s.open(), writing...), "t", Refunded{"r"})
				paid := encode(t, registry.JSON[Paid](s.open(), writing...), "t", Paid{"p"})
				prepared := registry.JSON[Paid](s.open(), reading...)
				require.NoError(t, prepareRead(t, prepared, "t"))
				for _, payments := range []serde.Serde[Paid]{prepared, registry.JSON[Paid](s.open(), reading...)} {
					requireDecodes(t, payments, paid, Paid{"p"})
					requireRejects(t, payments, refunded, `the record type is "Refunded", not "Paid"`)
				}
				requireDecodes(t, registry.JSON[PaidV2](s.open(), reading...), paid, PaidV2{"p"})
				requireDecodes(t, registry.JSON[order](s.open(), append(reading, registry.Alias("Paid"))...), paid, order{ID: "p"})
				requireRejects(t, registry.JSON[order](s.open(), reading...), paid, `the record type is "Paid"`)
				requireDecodes(t, registry.JSON[map[string]string](s.open(), reading...), refunded, map[string]string{"id": "r"})
			})
		}
	}
}

func TestGoTypeMayHaveAnyNameInTopicWithOneJSONType(t *testing.T) {
	s := newServer(t)
	s.add("t-value", sr.TypeJSON, `{"title":"Purchase Event"}`)
	data := withID(s.add("t-value", sr.TypeJSON, `{"title":"PurchaseEventV2"}`), []byte(`{"id":"a"}`))
	for _, topic := range []string{"t", "mirror.t"} {
		orders := registry.JSON[order](s.open())
		require.NoError(t, prepareRead(t, orders, topic))
		requireDecodes(t, orders, data, order{ID: "a"})
	}
	s.add("other-value", sr.TypeJSON, `{"title":"Order"}`)
	orders := registry.JSON[order](s.open())
	require.NoError(t, prepareRead(t, orders, "other"))
	requireRejects(t, orders, data, "PurchaseEventV2")
}

func TestOtherAvroEventTypeIsAnError(t *testing.T) {
	s := newServer(t)
	paid := func(namespace string) []byte {
		return withID(s.add("t-"+namespace+".Paid", sr.TypeAvro, named(namespace+".Paid", id)), []byte("\x02p"))
	}
	refunded := encode(t, registry.Avro[Refunded](s.open(), registry.ByTopicAndRecord()), "t", Refunded{"r"})
	for _, option := range []registry.SerdeOption{registry.Schema(named("shop.Paid", id)), registry.Alias("shop.Paid")} {
		payments := registry.Avro[Paid](s.open(), option)
		requireDecodes(t, payments, paid("shop"), Paid{"p"})
		requireRejects(t, payments, paid("payroll"), `the record type is "payroll.Paid"`)
		requireRejects(t, payments, refunded, `the record type is "Refunded"`)
	}
	requireDecodes(t, registry.Avro[Paid](s.open(), registry.Alias("Refunded")), refunded, Paid{"r"})
	moved := foreign(t, s, named("moved.Paid", id), Paid{"p"}) // the only type of its topic
	requireDecodes(t, registry.Avro[Paid](s.open(), registry.Schema(named("shop.Paid", id))), moved, Paid{"p"})
}

func TestOneOf(t *testing.T) {
	s := newServer(t)
	r, subjects := s.open(), registry.ByTopicAndRecord()
	for topic, events := range map[string]serde.Serde[Event]{
		"avro":  registry.OneOf[Event](registry.Avro[Paid](r, subjects), registry.Avro[Refunded](r, subjects)),
		"json":  registry.OneOf[Event](registry.JSON[Paid](r, subjects), registry.JSON[Refunded](r, subjects)),
		"mixed": registry.OneOf[Event](registry.Avro[Paid](r, subjects), registry.JSON[Refunded](r, subjects)),
	} {
		require.NoError(t, prepareRead(t, events, topic))
		for _, e := range []Event{Paid{"p"}, Refunded{"r"}} {
			requireDecodes(t, events, encode(t, events, topic, e), e)
		}
		require.True(t, s.SubjectExists(topic+"-Refunded"))
		requireRejects(t, events, encode(t, registry.JSON[PaidV2](r), "other", PaidV2{}), "no member of OneOf")
		requireRejects(t, events, withID(s.add("untitled", sr.TypeJSON, `{}`), []byte(`{"id":"a"}`)), "no member of OneOf")
		_, err := events.Append(nil, &Paid{})
		require.ErrorContains(t, err, "*registry_test.Paid, which is not a member")
	}

	messages := registry.OneOf[proto.Message](registry.Protobuf[*shop.Order](r, subjects), registry.Protobuf[*shop.Customer](r, subjects))
	for _, m := range []proto.Message{&shop.Order{Id: "a"}, &shop.Customer{Name: "a"}} {
		got, err := decode(t, messages, encode(t, messages, "proto", m))
		require.NoError(t, err)
		require.True(t, proto.Equal(m, got), "%T", got)
	}
	customer := encode[proto.Message](t, messages, "proto", &shop.Customer{})
	requireRejects(t, registry.Protobuf[*shop.Order](r), customer, "wrong Protobuf message")
}

func TestOneOfRejectsInvalidMembers(t *testing.T) {
	r := newServer(t).open()
	for want, events := range map[string]any{
		"requires an interface type":  registry.OneOf[Paid](registry.JSON[Paid](r)),
		"use a serde returned by":     registry.OneOf[Event](serde.JSON[Paid]()),
		"does not implement":          registry.OneOf[Event](registry.JSON[order](r)),
		"same Go type or record name": registry.OneOf[Event](registry.JSON[Paid](r), registry.JSON[Refunded](r, registry.Alias("Paid"))),
		"under subject t-value":       registry.OneOf[Event](registry.JSON[Paid](r), registry.JSON[Refunded](r)),
	} {
		require.ErrorContains(t, prepareWrite(t, events, "t"), want)
	}
}

// A top-level union or oneOf with references is Confluent's way to list the event types of a topic in one subject.
func TestEventTypesInOneSchema(t *testing.T) {
	s := newServer(t)
	r := s.open()
	var avroRefs, jsonRefs []sr.SchemaReference
	for _, name := range []string{"Paid", "Refunded"} {
		s.add("avro"+name, sr.TypeAvro, named("shop."+name, id))
		s.add("json"+name, sr.TypeJSON, fmt.Sprintf(`{"properties":{"kind":{"const":%q}}}`, name))
		avroRefs = append(avroRefs, sr.SchemaReference{Name: "shop." + name, Subject: "avro" + name, Version: 1})
		jsonRefs = append(jsonRefs, sr.SchemaReference{Name: name + ".schema.json", Subject: "json" + name, Version: 1})
	}
	union := s.add("avro-value", sr.TypeAvro, `["shop.Paid","shop.Refunded"]`, avroRefs...)
	oneOf := s.add("json-value", sr.TypeJSON, `{"oneOf":[{"$ref":"Paid.schema.json"},{"$ref":"Refunded.schema.json"}]}`, jsonRefs...)
	const refund = `{"kind":"Refunded","id":"r"}`
	for topic, c := range map[string]struct {
		paid, refunded  []byte
		payments        serde.Serde[Paid]
		refunds, orders any
	}{
		"avro": {withID(union, []byte("\x00\x02p")), withID(union, []byte("\x02\x02r")),
			registry.Avro[Paid](r), registry.Avro[Refunded](r), registry.Avro[order](r)},
		"json": {withID(oneOf, []byte(`{"kind":"Paid","id":"p"}`)), withID(oneOf, []byte(refund)),
			registry.JSON[Paid](r), registry.JSON[Refunded](r), registry.JSON[order](r)},
	} {
		events := registry.OneOf[Event](c.payments, c.refunds)
		require.NoError(t, prepareRead(t, events, topic))
		require.NoError(t, prepareRead(t, c.payments, topic))
		require.ErrorContains(t, prepareRead(t, c.orders, topic), "order")
		requireDecodes[Event](t, events, c.paid, Paid{"p"})
		requireDecodes[Event](t, events, c.refunded, Refunded{"r"})
		requireDecodes(t, c.payments, c.paid, Paid{"p"})
		requireRejects(t, c.payments, c.refunded, `Refunded", not "Paid"`)
	}
	requireRejects(t, registry.Avro[Paid](r), withID(union, []byte("\x04\x02r")), "invalid union index")
	requireDecodes(t, registry.JSON[json.RawMessage](r), withID(oneOf, []byte(refund)), json.RawMessage(refund))
}
