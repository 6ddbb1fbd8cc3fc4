package fileexport

import (
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

var jsonTopic = describe.Topic{Key: "string", Value: "json"}

// logOf returns one record per second for each "key=value", or a tombstone for "key=".
func logOf(entries ...string) (log []*kgo.Record) {
	for i, entry := range entries {
		key, value, _ := strings.Cut(entry, "=")
		log = append(log, &kgo.Record{Key: []byte(key), Offset: int64(i), Timestamp: time.Unix(int64(i), 0)})
		if value != "" {
			log[i].Value = []byte(value)
		}
	}
	return log
}

// save writes a log to a file with options, as in "out.csv?latest", over an earlier file.
func save(t *testing.T, target string, topic describe.Topic, log []*kgo.Record) (string, Summary, error) {
	dir := t.TempDir()
	spec, err := Parse("out=" + target)
	require.NoError(t, err)
	spec.File = filepath.Join(dir, spec.File)
	require.NoError(t, os.WriteFile(spec.File, []byte("earlier"), 0o600))
	var summary Summary
	f, err := Check(spec, topic)
	if err == nil {
		summary, err = f.replace(func(visit func(*kgo.Record) error) error {
			for _, r := range log {
				if err := visit(r); err != nil {
					return err
				}
			}
			return nil
		})
	}
	text, rerr := os.ReadFile(spec.File)
	require.NoError(t, rerr)
	files, rerr := os.ReadDir(dir)
	require.NoError(t, rerr)
	require.Len(t, files, 1, "a temporary file is left")
	info, rerr := files[0].Info()
	require.NoError(t, rerr)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	if err != nil {
		require.Equal(t, "earlier", string(text))
	}
	return string(text), summary, err
}

func requireSaved(t *testing.T, want, target string, topic describe.Topic, log []*kgo.Record) Summary {
	t.Helper()
	got, summary, err := save(t, target, topic, log)
	require.NoError(t, err)
	require.Equal(t, want, got)
	return summary
}

func TestOptionsSelectRowsAndColumns(t *testing.T) {
	log := logOf(`a={"n": 1}`, "b={\"n\":\n9007199254740993}", `c={"n":3}`, `a={"tags":["x",null],"n":1.50}`, "c=")
	for target, want := range map[string]string{
		"f.jsonl": `{"n":1}|{"n":9007199254740993}|{"n":3}|{"tags":["x",null],"n":1.50}|null|`,
		"f.jsonl?latest&key=k&time=t": `{"k":"b","t":"1970-01-01T00:00:01.000Z","n":9007199254740993}|` +
			`{"k":"a","t":"1970-01-01T00:00:03.000Z","tags":["x",null],"n":1.50}|`,
		"f.CSV?key=k":  `k,n,tags|a,1,|b,9007199254740993,|c,3,|a,1.50,"[""x"",null]"|c,,|`,
		"f.csv?latest": `n,tags|9007199254740993,|1.50,"[""x"",null]"|`,
	} {
		summary := requireSaved(t, strings.ReplaceAll(want, "|", "\n"), target, jsonTopic, log)
		require.Equal(t, !summary.spec.Latest, strings.Contains(summary.String(), "1 have no value"), summary)
	}
	requireSaved(t, "k,value\n", "f.csv?key=k", jsonTopic, nil)
	requireSaved(t, "value\n\"\"\n", "f.csv", jsonTopic, logOf("a="))
}

func encoded[T any](t *testing.T, s serde.Serde[T], v T) (encoding string, b []byte) {
	b, err := s.Append([]byte{}, v)
	require.NoError(t, err)
	return serde.Describe(s), b
}

func TestEncodings(t *testing.T) {
	check := func(want string) func(encoding string, b []byte) {
		return func(encoding string, b []byte) {
			topic, log := describe.Topic{Key: encoding, Value: encoding}, []*kgo.Record{{Key: b, Value: b}}
			requireSaved(t, want+"\n", "f.jsonl", topic, log)
			if want[0] != '{' {
				requireSaved(t, fmt.Sprintf(`{"k":%s,"value":%[1]s}`+"\n", want), "f.jsonl?key=k", topic, log)
			}
		}
	}
	check(`""`)(encoded(t, serde.String, ""))
	check(`"a\nb"`)(encoded(t, serde.String, "a\nb"))
	check(`"weir:base64:_wA"`)(encoded(t, serde.Bytes, []byte{0xff, 0}))
	check(`-7`)(encoded(t, serde.Int32, -7))
	check(`9007199254740993`)(encoded(t, serde.Int64, 1<<53+1))
	check(`0.1`)(encoded(t, serde.Float64, 0.1))
	check(`true`)(encoded(t, serde.Bool, true))
	check(`"1970-01-01T00:00:01.5Z"`)(encoded(t, serde.Time, time.UnixMilli(1500)))
	check(`{"Cents":9007199254740993}`)(encoded(t, serde.MsgPack[struct{ Cents int64 }](), struct{ Cents int64 }{1<<53 + 1}))
}

func TestWindowedKeyAddsItsBounds(t *testing.T) {
	encoding, key := encoded(t, serde.TimeWindowed(serde.String, time.Minute), window.Key[string]{Key: "ann", Span: window.Millis(0, 60_000)})
	topic, log := describe.Topic{Key: encoding, Value: "json"}, []*kgo.Record{{Key: key, Value: []byte("2")}}
	const want = "user,window_start,window_end,value\nann,1970-01-01T00:00:00.000Z,1970-01-01T00:01:00.000Z,2\n"
	requireSaved(t, want, "f.csv?key=user", topic, log)
	_, _, err := save(t, "f.csv?key=user&time=window_end", topic, log)
	require.ErrorContains(t, err, "choose other names")
}

func TestAddedColumnNeverHidesAField(t *testing.T) {
	log := logOf(`7={"n":1,"id":7,"at":"1970-01-01T01:00:00.0004+01:00"}`)
	requireSaved(t, `{"id":7,"at":"1970-01-01T01:00:00.0004+01:00","n":1}`+"\n", "f.jsonl?key=id&time=at", jsonTopic, log)
	_, _, err := save(t, "f.csv?key=n", jsonTopic, log)
	require.ErrorContains(t, err, `column "n" would hold both "7" and the value's 1; choose another name`)
}

func TestDeclaredKeyColumnIsWrittenAsItsField(t *testing.T) {
	topic := describe.Topic{Key: "string", Value: "json", Columns: &describe.Columns{Shape: &describe.Shape{}, Key: []string{"price"}}}
	log := logOf(`\N={"n":1,"price":null}`, `1.5={"n":2,"price":1.50}`)
	requireSaved(t, "price,n\n,1\n1.50,2\n", "f.csv?key=price", topic, log)
	_, _, err := save(t, "f.csv?key=n", topic, log)
	require.ErrorContains(t, err, "would hold both")
}

func TestTextStaysTextInSpreadsheets(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", "+49 30": "'+49 30", "-2+3": "'-2+3", "@SUM(A1)": "'@SUM(A1)", " \t=1": " \t'=1", "\r=1": "\r'=1", "\uff1d1": "'\uff1d1",
		`=HYPERLINK("x","y")`: `'=HYPERLINK("x","y")`, "-5.20": "-5.20", "a=1": "a=1", " a\n": " a\n", "null": "null",
		"a;=1; -2\n\"@3;b": "a;'=1;' -2\n'\"@3;b", "a;b-c": "a;b-c",
	} {
		_, value := encoded(t, serde.JSON[map[string]any](), map[string]any{text: text})
		got, summary, err := save(t, "f.csv?key=k", jsonTopic, []*kgo.Record{{Key: []byte(text), Value: value}})
		require.NoError(t, err)
		rows, err := csv.NewReader(strings.NewReader(got)).ReadAll()
		require.NoError(t, err)
		require.Equal(t, [][]string{{"k", want}, {want, want}}, rows)
		require.Equal(t, want != text, strings.Contains(summary.String(), "3 cells got a leading '"), summary)
	}
	requireSaved(t, "a,b,c,d\n-1e-7,\"x;'=1\",\"\",\n", "f.csv", jsonTopic, logOf(`k={"a":-1e-7,"b":"x;=1","c":"","d":null}`))
}

func TestLatestAcrossPartitions(t *testing.T) {
	log := logOf("a=1", "b=2", "a=3", "a=4", "b=5", "a=6")
	for i, seconds := range []int64{50, 10, 99, 20, 30, 40} { // in partition 1, the last record of a is not the newest
		log[i].Partition, log[i].Timestamp = []int32{0, 0, 1, 1, 1, 2}[i], time.Unix(seconds, 0)
	}
	requireSaved(t, "1\n5\n", "f.jsonl?latest", jsonTopic, log)
}

func TestFailureKeepsTheEarlierFile(t *testing.T) {
	defer func(limit int) { maxKeys = limit }(maxKeys)
	maxKeys = 2
	var wide []string
	for i := range maxColumns + 1 {
		wide = append(wide, fmt.Sprintf(`k={"%d":1}`, i))
	}
	for _, test := range []struct {
		target, want, remedy string
		log                  []*kgo.Record
	}{
		{"f.jsonl", "cannot decode the value", "", logOf("a=1", "b={")},
		{"f.jsonl", "invalid UTF-8", "", logOf("a=\"\xff\"")},
		{"f.csv", "duplicate", "f.jsonl", logOf(`a={"n":1,"n":2}`)},
		{"f.csv", "more than 16384 different fields; save them as .jsonl", "f.jsonl", logOf(wide...)},
		{"f.csv?latest", "has no key", "f.csv", []*kgo.Record{{Value: []byte("1")}}},
		{"f.csv?latest", "more than 2 keys", "f.csv?key=k", logOf("a=1", "b=1", "c=1")},
	} {
		_, _, err := save(t, test.target, jsonTopic, test.log)
		require.ErrorContains(t, err, test.want)
		if test.remedy != "" {
			_, _, err = save(t, test.remedy, jsonTopic, test.log)
			require.NoError(t, err)
		}
	}
	_, _, err := save(t, "f.csv", describe.Topic{Key: "string", Value: "protobuf"}, nil)
	require.ErrorContains(t, err, "only the job can decode encoding protobuf")
}

func TestInvalidArguments(t *testing.T) {
	for text, want := range map[string]string{
		"out": "expected topic=file", "=f.csv": "expected topic=file", "out=f.txt": "must end in .jsonl or .csv",
		"out=f.csv?last": `unknown option "last"`, "out=f.csv?latest=false": "takes no value", "out=f.csv?key": "needs the name of a column",
		"out=f.csv?key=a&key=b": "more than once", "out=f.csv?key=a&time=a": "the same column", "out=f.csv?key=%zz": "invalid URL escape",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}
