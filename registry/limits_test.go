package registry_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
)

type link struct {
	Next *link `avro:"next" json:"next"`
}

func (l *link) length() (n int) {
	for ; l != nil; l = l.Next {
		n++
	}
	return n
}

func TestNestingLimitOfAvro(t *testing.T) {
	s := newServer(t)
	id := s.add("links", sr.TypeAvro, named("link", field("next", `["null","link"]`)))
	links := func(n int) []byte { return withID(id, []byte(strings.Repeat("\x02", n-1)+"\x00")) }
	values := registry.Avro[link](s.open())
	got, err := decode(t, values, links(500)) // each is a record and a union
	require.NoError(t, err)
	require.Equal(t, 500, got.length())
	requireRejects(t, values, links(501), "recursion")
}

func TestNestingLimitOfJSON(t *testing.T) {
	s := newServer(t)
	id := s.add("links", sr.TypeJSON, `{"type":"object"}`)
	links := func(n int) []byte {
		return withID(id, []byte(strings.Repeat(`{"next":`, n)+"null"+strings.Repeat("}", n)))
	}
	values := registry.JSON[link](s.open())
	got, err := decode(t, values, links(1000))
	require.NoError(t, err)
	require.Equal(t, 1000, got.length())
	requireRejects(t, values, links(1001), "nested deeper than 1000")
}

func TestLimitsOfAJSONNumber(t *testing.T) {
	type box struct{ N float64 }
	s := newServer(t)
	id := s.add("boxes", sr.TypeJSON, `{"type":"object","properties":{"N":{"type":"number"}}}`)
	values, number := registry.JSON[box](s.open()), func(text string) []byte { return withID(id, []byte(`{"N":`+text+`}`)) }
	zeros := strings.Repeat("0", 1000)
	for _, c := range []struct{ one, beyond, refusal string }{
		{"1." + strings.Repeat("0", 9998), "1." + strings.Repeat("0", 9999), "longer than 10000"},
		{"0." + zeros[1:] + "1e1000", "0." + zeros + "1e1001", "exponent beyond"},
	} {
		requireDecodes(t, values, number(c.one), box{1})
		requireRejects(t, values, number(c.beyond), c.refusal)
	}
	requireDecodes(t, values, number("0e-1000"), box{0})
	requireRejects(t, values, number("0e-1001"), "exponent beyond")
}

func TestLimitsOfADecimalInAsJSON(t *testing.T) {
	variable, zeros := named("io.debezium.data.VariableScaleDecimal", field("scale", `"int"`), field("value", `"bytes"`)), strings.Repeat
	checkConversions(t, newServer(t), sr.TypeAvro, []conversionCase{
		{variable, long(1000) + sized("\x01"), "0." + zeros("0", 999) + "1"},
		{variable, long(1001) + sized("\x01"), "error: limit for both is 1000"},
		{variable, long(-1000) + sized("\x01"), "1" + zeros("0", 1000)},
		{variable, long(-1001) + sized("\x01"), "error: limit for both is 1000"},
		{variable, long(0) + sized(zeros("\x00", 999)+"\x07"), "7"},
		{variable, long(0) + sized(zeros("\x00", 1000)+"\x07"), "error: limit for both is 1000"},
	})
}

// An enum repeats its symbol for each byte of the payload.
func TestLimitsOfTheResultOfAsJSON(t *testing.T) {
	for _, c := range []struct{ symbolBytes, most int }{
		{2000, (1<<20 + 3000 - 1) / (2003 - 1000)}, // an array has three further bytes
		{900, (64<<20 - 1) / 903},
	} {
		s, symbol := newServer(t), strings.Repeat("s", c.symbolBytes)
		id := s.add("symbols", sr.TypeAvro, `{"type":"array","items":{"type":"enum","name":"E","symbols":["`+symbol+`"]}}`)
		array := func(n int) []byte { return withID(id, []byte(long(int64(n))+strings.Repeat("\x00", n+1))) }
		values := registry.AsJSON(s.open(), sr.TypeAvro)
		got, err := decode(t, values, array(c.most))
		require.NoError(t, err)
		require.True(t, `["`+strings.Repeat(symbol+`","`, c.most-1)+symbol+`"]` == string(got))
		requireRejects(t, values, array(c.most+1), "bytes as JSON")
	}
}

func TestResponseMayHave16MiB(t *testing.T) {
	const schema = `{"schema":"\"long\""}`
	respondingWith := func(size int) serde.Serde[json.RawMessage] {
		s := newServer(t)
		s.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
			_, _ = w.Write([]byte(strings.Repeat(" ", size-len(schema)) + schema)) // the client reports a failure
			return true
		})
		return registry.AsJSON(s.open(), sr.TypeAvro)
	}
	record := withID(1, []byte(long(7)))
	requireDecodes(t, respondingWith(16<<20), record, json.RawMessage("7"))
	values := respondingWith(16<<20 + 1)
	kafkatest.Eventually(t, time.Minute, func() error { // Decode does not wait for a slow lookup
		if _, err := values.Decode(record); !strings.Contains(fmt.Sprint(err), "larger than 16 MiB") {
			return fmt.Errorf("the error is %v", err)
		}
		return nil
	})
}

func TestSchemaMayHave1000References(t *testing.T) {
	s := newServer(t)
	var refs []sr.SchemaReference
	for i := range 1001 {
		name := fmt.Sprint("R", i)
		s.SeedSchema(name, 1, 1000+i, sr.Schema{Type: sr.TypeAvro, Schema: named(name, field("n", `"int"`))})
		refs = append(refs, sr.SchemaReference{Name: name, Subject: name, Version: 1})
	}
	checkConversions(t, s, sr.TypeAvro, []conversionCase{{boxOf(`"R999"`), long(4), `{"v":{"n":4}}`}}, refs[:1000]...)
	s.SeedSchema("beyond", 1, 5000, sr.Schema{Type: sr.TypeAvro, Schema: boxOf(`"R1000"`), References: refs})
	requireRejects(t, registry.AsJSON(s.open(), sr.TypeAvro), withID(5000, []byte(long(4))), "more than 1000 references")
}
