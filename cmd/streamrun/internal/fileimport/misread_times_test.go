package fileimport

import (
	"regexp"
	"slices"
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

// loadTimes loads a column whose values are separated by spaces, and returns the first record as text, followed by the notices.
func loadTimes(t *testing.T, reader, format, values, options string) (string, error) {
	text := "at\n" + strings.ReplaceAll(values, " ", "\n") + "\n"
	if format == "jsonl" {
		text = `{"at":` + strings.ReplaceAll(values, " ", "}\n{\"at\":") + "}\n"
	}
	r := timeReaders[reader]
	records, notices, err := loadRecords(t, r.topic, writeTempFile(t, "t."+format, text)+"?zone=UTC"+r.options+options)
	if err != nil {
		return "", err
	}
	return records[0].Timestamp.UTC().Format(time.RFC3339) + string(records[0].Value) + notices, nil
}

// eachTimeReader calls test for every reader and format, with the values in the given and in the reverse order.
func eachTimeReader(t *testing.T, values string, test func(t *testing.T, load func(options string) (string, error))) {
	reversed := strings.Fields(values)
	slices.Reverse(reversed)
	for reader := range timeReaders {
		for _, format := range []string{"csv", "jsonl"} {
			for _, rows := range slices.Compact([]string{values, strings.Join(reversed, " ")}) {
				t.Run(reader+" "+format+" "+rows, func(t *testing.T) {
					test(t, func(options string) (string, error) { return loadTimes(t, reader, format, rows, options) })
				})
			}
		}
	}
}

// suggestedUnit returns the first ?unit= of a message, as a further option.
func suggestedUnit(message string) string {
	return "&" + regexp.MustCompile(`unit=\S+`).FindString(message)
}

func TestNumbersThatAreNotUnixTimesAreRejected(t *testing.T) {
	const serial = " looks like a spreadsheet's serial number for 2026-03-01"
	for values, cause := range map[string]string{
		"46082":             "46082" + serial,
		"46082.3819":        "46082.3819" + serial,
		`"46082"`:           "46082" + serial,
		"46082 0 2958465":   "46082" + serial,
		"9500 46082":        "46082" + serial,
		"1 46082":           "46082" + serial,
		"0.5 46082.3819":    "46082.3819" + serial,
		"0 46100 46101":     "4610[01] looks like a spreadsheet's",
		"20260301 20261399": "20260301 looks like a date without separators",
		"260301":            "260301 looks like a date without separators",
		"2026":              "2026 looks like a year",
		"2000 2001":         "2001 looks like a year",
	} {
		eachTimeReader(t, values, func(t *testing.T, load func(string) (string, error)) {
			_, rejection := load("")
			require.Error(t, rejection)
			require.Regexp(t, "column at: "+cause, rejection.Error())
			for _, remedy := range []string{"&unit=s", suggestedUnit(rejection.Error())} {
				got, err := load(remedy)
				require.NoError(t, err)
				require.Contains(t, got, "1970-")
				require.NotContains(t, got, "?unit=")
			}
		})
	}
}

func TestEarlyTimesLoadWithOneWarning(t *testing.T) {
	for _, values := range []string{
		"500000000 18000", "0 86399", "10000 20000 30000", "50000000", "0 60000 120000", "0 1000 2000", "1000 46082 86399",
		"5000000 -900000000", "9500", "0.5",
	} {
		eachTimeReader(t, values, func(t *testing.T, load func(string) (string, error)) {
			got, err := load("")
			require.NoError(t, err)
			require.Equal(t, 1, strings.Count(got, "is loaded as 197"), got)
			got, err = load(suggestedUnit(got))
			require.NoError(t, err)
			require.NotContains(t, got, "?unit=")
		})
	}
}

func TestUnambiguousTimesLoadWithoutWarning(t *testing.T) {
	for _, value := range []string{`"2026-03-01"`, `"20260301"`, "1772323200000"} {
		eachTimeReader(t, value, func(t *testing.T, load func(string) (string, error)) {
			got, err := load("")
			require.NoError(t, err)
			require.Contains(t, got, "2026-03-01")
			require.NotContains(t, got, "?unit=")
		})
	}
}

func TestUnitOfOneColumnLeavesTheOthers(t *testing.T) {
	topic := declaredTopic[struct {
		At   *time.Time `json:"at" weir:"time"`
		Born *time.Time `json:"born on" weir:"time"`
	}]()
	file := writeTempFile(t, "t.csv", "at,Born On\n1772323200000,46082\n") + "?time=at"
	_, _, rejection := loadRecords(t, topic, file)
	require.Error(t, rejection)
	for _, remedy := range []string{suggestedUnit(rejection.Error()), "&unit=ms&unit=Born On:s"} {
		records, _, err := loadRecords(t, topic, file+remedy)
		require.NoError(t, err)
		require.JSONEq(t, `{"at":"2026-03-01T00:00:00Z","born on":"1970-01-01T12:48:02Z"}`, string(records[0].Value))
		require.EqualValues(t, 1772323200000, records[0].Timestamp.UnixMilli())
	}
}

func TestUnitOfUnknownColumnIsReported(t *testing.T) {
	got, err := loadTimes(t, "Go field", "csv", "1772323200", "&unit=when:ms")
	require.NoError(t, err)
	require.Contains(t, got, `?unit= has no effect on "when"`)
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
