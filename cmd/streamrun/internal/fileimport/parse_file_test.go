package fileimport

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
)

func writeTempFile(t testing.TB, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// loadRecords converts files (paths with options) for a topic, and returns the records and the loader's notices.
func loadRecords(t *testing.T, topic describe.Topic, files ...string) (records []*kgo.Record, notices string, err error) {
	t.Helper()
	l := &Loader{Notify: func(format string, args ...any) { notices += fmt.Sprintf(format+"\n", args...) }}
	var specs []Spec
	for _, f := range files {
		spec, err := Parse("in=" + f)
		require.NoError(t, err)
		specs = append(specs, spec)
	}
	s, err := l.open(t.Context(), topic, 4, specs)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	var seen []string
	err = s.validate(t.Context(), func() { seen = nil }, func(r *kgo.Record) error { seen = append(seen, string(r.Value)); return nil })
	if err != nil {
		return nil, notices, err
	}
	records, err = s.Records(t.Context())
	require.NoError(t, err)
	require.Equal(t, values(records), seen, "the validation and load passes must yield the same records")
	return records, notices, nil
}

func values(records []*kgo.Record) (list []string) {
	for _, r := range records {
		list = append(list, string(r.Value))
	}
	return list
}

// TestLoadFiles reads records from each kind of file into each encoding.
func TestLoadFiles(t *testing.T) {
	jsonl := writeTempFile(t, "x.jsonl", `{"who":"ann","at":"2026-03-02T09:00:00Z","n":12345678901234567}`+"\n\nnot json\n")
	csv := writeTempFile(t, "x.csv", "who,at,n\nann,2026-03-02 09:00:00,7\n\"b,b\",2026-03-02 09:01:00,8\n")
	packed := writeTempFile(t, "x.msgpack", "\x81\xa3who\xa3ann\x81\xa3who\xa3bob")
	for _, c := range []struct {
		load, encoding string
		values         []string
	}{
		{jsonl + "?key=who&time=at", "json", []string{`{"who":"ann","at":"2026-03-02T09:00:00Z","n":12345678901234567}`, "not json"}},
		{csv + "?key=who&time=at", "json", []string{
			`{"at":"2026-03-02 09:00:00","n":7,"who":"ann"}`, `{"at":"2026-03-02 09:01:00","n":8,"who":"b,b"}`,
		}},
		{packed, "msgpack-map", []string{"\x81\xa3who\xa3ann", "\x81\xa3who\xa3bob"}},
		{packed, "json", []string{`{"who":"ann"}`, `{"who":"bob"}`}},
		{writeTempFile(t, "x.txt", "a b\n\nc\r\n"), "string", []string{"a b", "", "c"}},
		{writeTempFile(t, "n.txt", "7\n"), "int64", []string{"\x00\x00\x00\x00\x00\x00\x00\x07"}},
	} {
		records, _, err := loadRecords(t, describe.Topic{Name: "in", Key: "string", Value: c.encoding}, c.load)
		require.NoError(t, err, c.load)
		require.Equal(t, c.values, values(records), c.load)
		if strings.Contains(c.load, "key=") {
			require.Equal(t, "ann", string(records[0].Key))
			require.Equal(t, time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC), records[0].Timestamp.UTC())
		}
	}
}

func TestParseRejectsInvalidSpecs(t *testing.T) {
	for _, bad := range []string{"x", "in=", "in=x.csv?colour=red", "in=x.csv?encoding=klingon", "in=x.csv?separator=dot"} {
		_, err := Parse(bad)
		require.ErrorContains(t, err, "expected topic=file", bad)
	}
}
