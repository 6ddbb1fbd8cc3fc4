package registry_test

import (
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/registry/internal/shop"
)

var seed = flag.Uint64("seed", 1, "seed of the random schemas and values")

// TestAgainstConfluent exchanges random values of random schemas with Confluent's serializers, in both directions.
func TestAgainstConfluent(t *testing.T) {
	s := newServer(t)
	p, r := startPeer(t, s), s.open()
	for name, c := range map[string]struct {
		count int
		run   func(*testing.T, *peer, *registry.Registry, *rand.Rand, peerRequest)
	}{"avro": {120, exchangeAvro}, "struct": {30, exchangeAvroStruct}, "json": {60, exchangeJSON}, "protobuf": {4, exchangeProtobuf}} {
		t.Run(name, func(t *testing.T) {
			for i := range c.count {
				c.run(t, p, r, rand.New(rand.NewPCG(*seed, uint64(i))), peerRequest{Topic: fmt.Sprint(name, i), Header: i%2 == 1})
			}
		})
	}
}

const valuesPerSchema = 8

// exchangeAvro reads with a schema whose logical types have other units and scales than the writer's.
func exchangeAvro(t *testing.T, p *peer, r *registry.Registry, rng *rand.Rand, request peerRequest) {
	g := (&avroGenerator{Rand: rng}).record(3)
	request.Format, request.Schema = "AVRO", g.writer
	var values []map[string]any
	var want []any
	for range valuesPerSchema {
		v, spec := g.value()
		values, request.Write, want = append(values, v.(map[string]any)), append(request.Write, spec), append(want, canonical(v))
	}
	theirs, ours := exchange(t, p, request, registry.Avro[map[string]any](r, registry.Schema(g.writer), registry.ExactTimes()),
		registry.Avro[map[string]any](r, registry.Schema(g.reader)), values)
	require.Equal(t, want, theirs, g.writer)
	for i, v := range ours {
		require.Equal(t, want[i], canonical(v), "writer %s\nreader %s", g.writer, g.reader)
	}
}

type moments struct {
	At     time.Time            `avro:"at"`
	Maybe  *time.Time           `avro:"maybe"`
	ByName map[string]time.Time `avro:"byName"`
	Clock  []time.Duration      `avro:"clock"`
	Amount *big.Rat             `avro:"amount,decimal(9,2)"`
}

// exchangeAvroStruct reads random logical types into a struct with an inferred schema, and writes that struct.
func exchangeAvroStruct(t *testing.T, p *peer, r *registry.Registry, rng *rand.Rand, request peerRequest) {
	a := &avroGenerator{Rand: rng}
	g := recordOf("moments", []string{"at", "maybe", "byName", "clock", "amount"},
		[]avroCase{a.instant(), a.union(a.instant()), a.collection("map", a.instant()), a.collection("array", a.clock()), a.decimal()})
	request.Format, request.Schema = "AVRO", g.writer
	var values []moments
	var sent []any
	for range valuesPerSchema {
		v, spec := g.value()
		sent, request.Write = append(sent, canonical(v)), append(request.Write, spec)
		at := time.UnixMilli(rng.Int64N(1<<42) - 1<<41)
		values = append(values, moments{at, &at, map[string]time.Time{"k": at}, []time.Duration{time.Hour}, big.NewRat(rng.Int64N(1e6), 100)})
	}
	theirs, ours := exchange(t, p, request, registry.Avro[moments](r), registry.Avro[moments](r), values)
	for i := range values {
		require.Equal(t, canonical(values[i]), theirs[i])
		require.Equal(t, sent[i], canonical(ours[i]), g.writer)
	}
}

// exchangeJSON has Confluent's serializers validate the values of a random Go type against its inferred schema.
func exchangeJSON(t *testing.T, p *peer, r *registry.Registry, rng *rand.Rand, request peerRequest) {
	goType := randomStruct(rng, 3)
	inferred, err := registry.InferJSON(goType)
	require.NoError(t, err)
	request.Format, request.Schema = "JSON", `{"title":"Random",`+inferred[1:]
	var values []json.RawMessage
	for range valuesPerSchema {
		text := randomJSON(t, rng, goType)
		values, request.Write = append(values, text), append(request.Write, string(text))
	}
	theirs, ours := exchange(t, p, request, registry.JSON[json.RawMessage](r, registry.Schema(request.Schema)),
		registry.JSON[json.RawMessage](r), values)
	for i, want := range values {
		require.JSONEq(t, string(want), theirs[i].(string))
		require.JSONEq(t, string(want), string(ours[i]))
	}
}

func exchangeProtobuf(t *testing.T, p *peer, r *registry.Registry, rng *rand.Rand, request peerRequest) {
	var files descriptorpb.FileDescriptorSet
	for _, m := range []proto.Message{&timestamppb.Timestamp{}, &shop.Money{}, &shop.Order{}} {
		files.File = append(files.File, protodesc.ToFileDescriptorProto(m.ProtoReflect().Descriptor().ParentFile()))
	}
	descriptors, err := proto.Marshal(&files)
	require.NoError(t, err)
	request.Format, request.Schema, request.Message = "PROTOBUF", base64.StdEncoding.EncodeToString(descriptors), "shop.Order"
	values := []*shop.Order{{}} // has an empty payload
	for range valuesPerSchema {
		o := &shop.Order{Id: randomText(rng), Placed: timestamppb.New(time.UnixMicro(rng.Int64N(1 << 52)))}
		for range rng.IntN(3) {
			o.Lines = append(o.Lines, &shop.Order_Line{Item: randomText(rng), Price: &shop.Money{Cents: int64(rng.Uint64())}})
		}
		values = append(values, o)
	}
	for _, o := range values {
		request.Write = append(request.Write, protojson.Format(o))
	}
	theirs, ours := exchange(t, p, request, registry.Protobuf[*shop.Order](r), registry.Protobuf[*shop.Order](r), values)
	for i, want := range values {
		got := &shop.Order{}
		require.NoError(t, protojson.Unmarshal([]byte(theirs[i].(string)), got))
		require.True(t, proto.Equal(want, got), "%v", got)
		require.True(t, proto.Equal(want, ours[i]), "%v", ours[i])
	}
}

// canonical gives Avro values a form that does not depend on the language. It mirrors the function in peer.py.
func canonical(value any) any {
	switch v := value.(type) {
	case nil, bool:
		return v
	case time.Time:
		return fmt.Sprint("time ", v.UnixMicro())
	case time.Duration:
		return fmt.Sprint("duration ", v.Microseconds())
	case *big.Rat:
		return "decimal " + v.RatString()
	case []byte:
		return fmt.Sprintf("bytes %x", v)
	case string:
		return "string " + v
	}
	v, members := reflect.ValueOf(value), map[string]any{}
	switch {
	case v.CanInt():
		return fmt.Sprint("int ", v.Int())
	case v.CanFloat():
		return fmt.Sprintf("float %016x", math.Float64bits(v.Float()))
	case v.Kind() == reflect.Pointer && v.IsNil():
		return nil
	case v.Kind() == reflect.Pointer:
		return canonical(v.Elem().Interface())
	case v.Kind() == reflect.Slice:
		elements := []any{}
		for _, element := range v.Seq2() {
			elements = append(elements, canonical(element.Interface()))
		}
		return elements
	case v.Kind() == reflect.Map:
		for key, member := range v.Seq2() {
			members[key.String()] = canonical(member.Interface())
		}
	default:
		for i := range v.NumField() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("avro"), ",")
			members[name] = canonical(v.Field(i).Interface())
		}
	}
	return members
}
