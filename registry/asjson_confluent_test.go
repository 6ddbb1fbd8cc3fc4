package registry_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/registry"
)

func TestAsJSONReadsConfluent(t *testing.T) {
	s := newServer(t)
	p, r := startPeer(t, s), s.open()
	t.Run("avro", func(t *testing.T) {
		for i := range 120 {
			g := (&avroGenerator{Rand: rand.New(rand.NewPCG(*seed, uint64(i)))}).record(3)
			request := peerRequest{Topic: fmt.Sprint("avro", i), Header: i%2 == 1, Schema: g.writer}
			for range valuesPerSchema {
				_, spec := g.value()
				request.Write = append(request.Write, spec)
			}
			for j, text := range convertWritten(t, p, r, sr.TypeAvro, request) {
				d := json.NewDecoder(strings.NewReader(text))
				d.UseNumber()
				var got any
				require.NoError(t, d.Decode(&got))
				requireConverted(t, request.Write[j], got)
			}
		}
		request := peerRequest{Topic: "bytes", Schema: `"bytes"`, Write: []any{[2]any{"bytes", "YWJj"}}}
		require.Equal(t, []string{`"YWJj"`}, convertWritten(t, p, r, sr.TypeAvro, request))
	})
	t.Run("json", func(t *testing.T) {
		request := peerRequest{
			Topic: "json", Schema: `{"title":"Row","properties":{"day":{"type":"integer","title":"io.debezium.time.Date"}}}`,
			Write: []any{`{"id": 9007199254740993, "day": 1, "tags": ["a", null]}`},
		}
		want := `{"id":9007199254740993,"day":"1970-01-02","tags":["a",null]}`
		require.Equal(t, []string{want}, convertWritten(t, p, r, sr.TypeJSON, request))
	})
	t.Run("protobuf", func(t *testing.T) {
		const same = `"large_id":18446744073709551615,"state":"PAID","data":"YWJj","ratio":0.1,"counts":{"a":-1,"b":2},"parts":[{"n":1}],` +
			`"at":"2026-03-01T12:30:00.000000025Z","maybe":0,"extra":{"k":[1.5,null,"x",true]}`
		request := peerRequest{Topic: "protobuf", Schema: eventDescriptors(t), Message: "p.Outer.Event", Write: []any{`{}`, `{` + same +
			`,"took":"-1.5s","price":{"value":"MTI=","scale":2},"day":{"year":2026,"month":3,"day":1},"clock":{"hours":7,"nanos":1000}}`}}
		for _, request.Header = range []bool{false, true} {
			require.Equal(t, []string{
				`{"large_id":0,"state":"NEW","data":"","ratio":0,"counts":{},"parts":[]}`,
				`{` + same + `,"took":"PT-1.5S","price":125.94,"day":"2026-03-01","clock":"07:00:00.000001"}`,
			}, convertWritten(t, p, r, sr.TypeProtobuf, request))
		}
		require.True(t, s.SubjectExists("part.proto"))
		require.False(t, s.SubjectExists("google/type/date.proto"), "readers must have this file built in")
	})
}

// convertWritten has the peer serialize request.Write, and returns the records as JSON.
func convertWritten(t *testing.T, p *peer, r *registry.Registry, format sr.SchemaType, request peerRequest) (texts []string) {
	t.Helper()
	request.Format = format.String()
	response, values := p.Call(t, request), registry.AsJSON(r, format)
	require.NoError(t, prepareRead(t, values, request.Topic), request.Schema)
	for _, w := range response.Written {
		text, err := decode(t, values, operator.SchemaHeadersOf(nil, values).Value(&kgo.Record{Value: w.Value, Headers: w.Headers}))
		require.NoError(t, err, request.Schema)
		texts = append(texts, string(text))
	}
	return texts
}

var timeLayouts = map[any]string{
	"date": time.DateOnly, "time": "15:04:05.999999", "timestamp": time.RFC3339Nano, "local-timestamp": "2006-01-02T15:04:05.999999",
}

// requireConverted compares parsed JSON with the description of an Avro value that the peer received.
func requireConverted(t *testing.T, spec, got any) {
	switch kind, v := spec.([2]any)[0], spec.([2]any)[1]; kind {
	case "map":
		require.Len(t, got, len(v.(map[string]any)))
		for name, member := range v.(map[string]any) {
			requireConverted(t, member, got.(map[string]any)[name])
		}
	case "array":
		require.Len(t, got, len(v.([]any)))
		for i, element := range v.([]any) {
			requireConverted(t, element, got.([]any)[i])
		}
	case "decimal":
		exact, _ := new(big.Rat).SetString(v.(string))
		_, exponent, _ := strings.Cut(v.(string), "e-")
		scale, _ := strconv.Atoi(exponent)
		require.Equal(t, json.Number(exact.FloatString(scale)), got)
	case "float":
		narrow, _ := strconv.ParseFloat(string(got.(json.Number)), 32)
		wide, _ := got.(json.Number).Float64()
		require.Contains(t, []float64{narrow, wide}, v)
	case "date", "time", "timestamp", "local-timestamp":
		require.Equal(t, time.UnixMicro(v.(int64)).UTC().Format(timeLayouts[kind]), got)
	default:
		want, _ := json.Marshal(v)
		actual, _ := json.Marshal(got)
		require.Equal(t, string(want), string(actual))
	}
}

// eventDescriptors returns a file with a nested message, a reference and the well-known types, in the form that the peer reads.
func eventDescriptors(t *testing.T) string {
	sources := map[string]string{"part.proto": `syntax = "proto3"; package q; message Part { int32 n = 1; }`}
	paths := []string{
		"google/protobuf/timestamp.proto", "google/protobuf/duration.proto", "google/protobuf/wrappers.proto", "google/protobuf/struct.proto",
		"part.proto",
	}
	for _, path := range []string{"confluent/type/decimal.proto", "google/type/date.proto", "google/type/timeofday.proto"} {
		paths, sources[path] = append(paths, path), registry.BuiltinProtobuf[path]
	}
	sources["event.proto"] = `syntax = "proto3"; package p; import "` + strings.Join(paths, `"; import "`) + `";
		enum State { NEW = 0; PAID = 1; }
		message First {}
		message Outer { map<string, string> labels = 1; message Event {
			uint64 large_id = 1; State state = 2; bytes data = 3; float ratio = 4; map<string, sint64> counts = 5; repeated q.Part parts = 6;
			google.protobuf.Timestamp at = 7; google.protobuf.Int64Value maybe = 8; google.protobuf.Struct extra = 9;
			google.protobuf.Duration took = 10; confluent.type.Decimal price = 11; google.type.Date day = 12; google.type.TimeOfDay clock = 13;
		} }`
	resolver := protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)})
	files, err := (&protocompile.Compiler{Resolver: resolver}).Compile(t.Context(), append(paths, "event.proto")...)
	require.NoError(t, err)
	var set descriptorpb.FileDescriptorSet
	for _, file := range files {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
	}
	data, err := proto.Marshal(&set)
	require.NoError(t, err)
	return base64.StdEncoding.EncodeToString(data)
}
