package event_test

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type (
	change any
	paid   struct{ Cents int64 }
	closed struct{}
	tagged struct {
		Item struct {
			Type string `json:"type"`
		}
	}

	// verbatim encodes itself as its text, and panics when decoded.
	verbatim struct{ text string }
)

func (v *verbatim) MarshalJSON() ([]byte, error) { return []byte(v.text), nil }
func (v *verbatim) UnmarshalJSON([]byte) error   { panic("bug") }

var changes = event.Union(map[string]change{"paid": paid{}, "closed": closed{}, `"ü"`: &tagged{}, "verbatim": verbatim{}})

func TestUnionEncodingIsStable(t *testing.T) {
	for text, value := range map[string]change{
		`{"type":"paid","Cents":9007199254740993}`: paid{1<<53 + 1},
		`{"type":"closed"}`:                        closed{},
		`{"type":"\"ü\"","Item":{"type":""}}`:      &tagged{},
	} {
		encoded, err := changes.Append([]byte("prefix"), value)
		require.NoError(t, err)
		require.Equal(t, "prefix"+text, string(encoded))
		decoded, err := changes.Decode([]byte(text))
		require.NoError(t, err)
		require.Equal(t, value, decoded)
	}
	decoded, err := changes.Decode([]byte(` {"new": {"type": "closed"}, "Cents": 5, "type": "paid"} `))
	require.NoError(t, err)
	require.Equal(t, paid{5}, decoded)
}

func TestUnionRejectsMalformedEvents(t *testing.T) {
	for text, want := range map[string]string{
		``: "not a JSON object", `[]`: "not a JSON object", `{"type":1}`: "not a JSON object", `{"type":"paid"`: "not a JSON object",
		`{"type":"paid","type":"closed"}`: "not a JSON object", `null`: `no "type" field`, `{"Type":"paid"}`: `no "type" field`,
		`{"type":"paid","Cents":"5"}`: "cannot decode", `{"type":"paid","schema_version":2}`: "has schema version 2",
		`{"type":"verbatim"}`: "panicked",
	} {
		_, err := changes.Decode([]byte(text))
		require.ErrorContains(t, err, want, text)
		require.NotErrorIs(t, err, event.ErrUnknownType)
	}
	_, err := changes.Decode([]byte(`{"type":"refunded"}`))
	require.ErrorIs(t, err, event.ErrUnknownType)
}

func TestUnionRejectsValuesThatWouldNotDecode(t *testing.T) {
	for _, value := range []change{nil, (*tagged)(nil), &paid{}, tagged{}, 1, verbatim{`1`}, verbatim{`{"type":"paid"}`}, verbatim{`{`}} {
		out, err := changes.Append([]byte("prefix"), value)
		require.Error(t, err, "%#v", value)
		require.Equal(t, "prefix", string(out))
	}
}

func TestInvalidUnionFailsAtStartup(t *testing.T) {
	type card struct{ Type string }
	type embedding struct{ *card }
	for want, cases := range map[string]map[string]change{
		"no cases": nil, "is empty": {"": paid{}}, "is <nil>": {"a": nil}, "is int": {"a": 1}, "two names": {"a": paid{}, "b": paid{}},
		"Type of event_test.card": {"a": card{}}, "Type of event_test.embedding": {"a": embedding{&card{}}},
	} {
		s := event.Union(cases)
		_, appendErr := s.Append(nil, paid{})
		_, decodeErr := s.Decode([]byte(`{"type":"a"}`))
		for _, err := range []error{appendErr, decodeErr, serde.PreparerOf(s).Prepare(t.Context(), serde.Use{})} {
			require.ErrorContains(t, err, want)
		}
	}
}

func replacing(from, to string) serde.Upcaster {
	return func(old []byte) ([]byte, error) { return bytes.Replace(old, []byte(from), []byte(to), 1), nil }
}

func TestUnionUpcastsOldEvents(t *testing.T) {
	s := event.Union(map[string]change{"paid": paid{}}, replacing("Amount", "Cents"), replacing("charged", "paid"))
	current, err := s.Append(nil, paid{1<<53 + 1})
	require.NoError(t, err)
	require.Equal(t, `{"type":"paid","schema_version":3,"Cents":9007199254740993}`, string(current))
	for _, text := range []string{
		`{"type":"charged","Amount":9007199254740993}`, `{"type":"charged","schema_version":2,"Cents":9007199254740993}`, string(current),
	} {
		decoded, err := s.Decode([]byte(text))
		require.NoError(t, err)
		require.Equal(t, paid{1<<53 + 1}, decoded)
	}
	_, err = s.Decode([]byte(`{"type":"paid","schema_version":4}`))
	require.ErrorContains(t, err, "reads versions 1 to 3")
	_, err = s.Decode([]byte(`{"type":"refunded"}`))
	require.ErrorIs(t, err, event.ErrUnknownType)
	_, err = event.Union(map[string]change{"paid": paid{}}, replacing("{}", "null")).Decode([]byte("{}"))
	require.ErrorContains(t, err, "did not return a JSON object")
}

func TestUnionWorksInsideUpcastWithOwnVersionField(t *testing.T) {
	type versioned struct{ V, Cents int }
	s := serde.Upcast(event.Union(map[string]change{"paid": versioned{}}), func(payload []byte) (int, error) {
		var v versioned
		err := json.Unmarshal(payload, &v)
		return v.V, err
	}, replacing(`"V":1,"Amount"`, `"V":2,"Cents"`))
	decoded, err := s.Decode([]byte(`{"type":"paid","V":1,"Amount":5}`))
	require.NoError(t, err)
	require.Equal(t, versioned{2, 5}, decoded)
	_, err = s.Append(nil, decoded)
	require.NoError(t, err)
}

func TestUnionValuesSurviveInStateStores(t *testing.T) {
	cases := map[string]change{"paid": paid{}, "closed": closed{}, "tagged": &tagged{}}
	for _, s := range []serde.Serde[change]{event.Union(cases), event.Union(cases, replacing("a", "a"))} {
		in, out := stream.NewTopic("in", serde.String, s), stream.NewTopic("out", serde.String, s)
		top := stream.New("app")
		top.Use(s)
		top.Stream(in, stream.OnError(stream.Skip())).GroupByKey().Reduce("first", func(first, _ change) change { return first }).
			Updates().To(out)
		d, want := streamtest.New(t, top), map[string]change{"a": paid{5}, "b": closed{}, "c": &tagged{}}
		for key, value := range want {
			d.Send(in, key, value, time.Unix(1, 0))
		}
		d.SendBytes("in", 0, []byte("d"), []byte(`{"type":"refunded"}`), time.Unix(1, 0))
		d.CrashAndWipe()
		for key := range want {
			d.Send(in, key, change(paid{9}), time.Unix(2, 0))
		}
		require.Equal(t, want, d.Latest(out))
		require.Len(t, d.Drops(), 1)
	}
}
