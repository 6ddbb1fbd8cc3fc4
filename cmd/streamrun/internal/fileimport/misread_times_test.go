package fileimport

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
)

// timeReaders are the ways in which a column "at" is read as a time.
var timeReaders = map[string]struct {
	topic   describe.Topic
	options string
}{
	"record time": {describe.Topic{Name: "in", Value: "json"}, "&time=at"},
	"Go field": {topic: describe.Topic{Name: "in", Value: "json", Takes: &describe.InputFormat{Value: &describe.Shape{
		Kind: describe.Object, Fields: []describe.Field{{Name: "at", Shape: &describe.Shape{Kind: describe.Time}}},
	}}}},
	"SQL date": {topic: declaredTopic[struct {
		At *time.Time `json:"at" weir:"date"`
	}]()},
	"SQL timestamp": {topic: declaredTopic[struct {
		At *time.Time `json:"at" weir:"time"`
	}]()},
}

// loadTimes loads a column whose values are separated by spaces, and returns the first record as text.
func loadTimes(t *testing.T, reader, format, values, options string) (string, error) {
	text := "at\n" + strings.ReplaceAll(values, " ", "\n") + "\n"
	if format == "jsonl" {
		text = `{"at":` + strings.ReplaceAll(values, " ", "}\n{\"at\":") + "}\n"
	}
	r := timeReaders[reader]
	records, _, err := loadRecords(t, r.topic, writeTempFile(t, "t."+format, text)+"?zone=UTC"+r.options+options)
	if err != nil {
		return "", err
	}
	return records[0].Timestamp.UTC().Format(time.RFC3339) + string(records[0].Value), nil
}

func TestNumbersThatAreNotUnixTimesAreRejected(t *testing.T) {
	for reader := range timeReaders {
		for _, format := range []string{"csv", "jsonl"} {
			t.Run(reader+" "+format, func(t *testing.T) {
				for values, cause := range map[string]string{
					"46082":             "46082 looks like a spreadsheet's serial number for 2026-03-01",
					"46082.3819":        "46082.3819 looks like a spreadsheet's serial number for 2026-03-01",
					`"46082"`:           "46082 looks like a spreadsheet's",
					"46082 0 2958465":   "46082 looks like a spreadsheet's",
					"0 46082 46083":     "46082 looks like a spreadsheet's",
					"20260301 20261399": "20260301 looks like a date without separators",
					"260301":            "260301 does not look like a Unix time",
					"2026":              "2026 does not look like a Unix time",
				} {
					_, err := loadTimes(t, reader, format, values, "")
					require.ErrorContains(t, err, "column at: "+cause)
					got, err := loadTimes(t, reader, format, values, "&unit=s")
					require.NoError(t, err)
					require.Contains(t, got, "1970-")
				}
				for values, want := range map[string]string{
					`"2026-03-01"`: "2026-03-01", `"20260301"`: "2026-03-01", "1772323200000": "2026-03-01",
					"0 60000 120000": "1970-01-01", "1000 46082": "1970-01-01", "5000000 -900000000": "1970-",
				} {
					got, err := loadTimes(t, reader, format, values, "")
					require.NoError(t, err)
					require.Contains(t, got, want)
				}
			})
		}
	}
}

func TestJSONNumbersForSQLMustBeMilliseconds(t *testing.T) {
	for value, cause := range map[string]string{
		"20260301": "a date without separators", "20260301091000": "a date without separators", "1772323200": "Unix seconds",
	} {
		_, err := loadTimes(t, "SQL timestamp", "jsonl", value, "")
		require.ErrorContains(t, err, "line 1: column at: "+value+" looks like "+cause)
	}
	got, err := loadTimes(t, "SQL timestamp", "jsonl", "1772323200", "&unit=s")
	require.NoError(t, err)
	require.Contains(t, got, "2026-03-01")
}

func TestSerialDateWithDecimalCommaIsExplained(t *testing.T) {
	_, err := loadTimes(t, "Go field", "csv", `"46082,3819"`, "")
	require.ErrorContains(t, err, "spreadsheet")
}
