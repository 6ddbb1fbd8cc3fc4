package fileimport

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/weirstream/weir/internal/job/describe"
)

// sales returns a topic with a declared value type.
func sales(encoding string) describe.Topic {
	return describe.Topic{Name: "in", Key: "string", Value: encoding, Takes: &describe.InputFormat{Value: &describe.Shape{
		Kind: describe.Object, Fields: []describe.Field{
			{Name: "code", Shape: &describe.Shape{Kind: describe.Text}}, {Name: "name", Shape: &describe.Shape{Kind: describe.Text}},
			{Name: "units", Shape: &describe.Shape{Kind: describe.Integer}}, {Name: "price", Shape: &describe.Shape{Kind: describe.Number}},
		},
	}}}
}

const salesCSV = "code,at,name,units,price\n00417,2025-12-21T10:00:00Z,Zoë,3,1.10\n2E10,2025-12-21T10:01:00Z,José,12,1234.5\n"

const salesJSON = `{"code":"00417","at":"2025-12-21T10:00:00Z","name":"Zoë","units":3,"price":1.10}
{"code":"2E10","at":"2025-12-21T10:01:00Z","name":"José","units":12,"price":1234.5}
`

// loadSales loads a file into the sales topic and formats each record as a string.
func loadSales(t *testing.T, file string) (list []string, notices string, err error) {
	t.Helper()
	records, notices, err := loadRecords(t, sales("json"), file)
	for _, r := range records {
		v, err := new(parser).parse(r.Value)
		require.NoError(t, err)
		at := func(name string) any { v, _ := v.(object).find(name); return v }
		list = append(list, fmt.Sprintf("%s %s %v %v %v %v",
			r.Key, r.Timestamp.UTC().Format(time.TimeOnly), at("code"), at("name"), at("units"), at("price")))
	}
	return list, notices, err
}

func compress(t *testing.T, pack func(*bytes.Buffer) interface {
	Write([]byte) (int, error)
	Close() error
}, text string) string {
	var b bytes.Buffer
	w := pack(&b)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.String()
}

// The same two sales are saved in many charsets, CSV dialects and formats.
func TestEquivalentFilesYieldSameRecords(t *testing.T) {
	with := strings.NewReplacer
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(salesCSV)
	require.NoError(t, err)
	unmarked, err := unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().String(salesCSV)
	require.NoError(t, err)
	latin, err := charmap.ISO8859_1.NewEncoder().String(salesCSV)
	require.NoError(t, err)
	semicolons := strings.ReplaceAll(salesCSV, ",", ";")
	type closer = interface {
		Write([]byte) (int, error)
		Close() error
	}
	lines := strings.Split(strings.TrimSpace(salesJSON), "\n")
	for _, c := range []struct{ name, file, text, options string }{
		{"standard CSV", "s.csv", salesCSV, ""},
		{"byte-order mark and Windows", "s.csv", "\ufeff" + strings.ReplaceAll(salesCSV, "\n", "\r\n"), ""},
		{"old Mac", "s.csv", strings.ReplaceAll(salesCSV, "\n", "\r"), ""},
		{"UTF-16", "s.csv", utf16, ""},
		{"UTF-16 without BOM", "s.csv", unmarked, "&encoding=utf-16be"},
		{"Latin-1", "s.csv", latin, "&encoding=latin1"},
		{"decomposed accents", "s.csv", with("ë", "e\u0308", "é", "e\u0301").Replace(salesCSV), ""},
		{"semicolons", "s.csv", semicolons, ""},
		{"tabs", "s.tsv", strings.ReplaceAll(salesCSV, ",", "\t"), ""},
		{"for Excel", "s.csv", "sep=;\n" + semicolons, ""},
		{"title", "s.csv", "Sales; of December\n\n" + salesCSV, ""},
		{"wide title", "s.csv", "Details,,,Values,\n,,,,\n" + salesCSV, ""},
		{"empty rows", "s.csv", strings.Replace(salesCSV, "\n2E10", "\n,,,,\n   \n\n2E10", 1) + ",,,,\n", ""},
		{"empty column", "s.csv", strings.ReplaceAll(salesCSV, "\n", ",\n"), ""},
		{"capitals and spaces", "s.CSV", with("code,at,name,units,price", "Code, AT ,Name, units,PRICE").Replace(salesCSV), ""},
		{"spaces in cells", "s.csv", with("Zoë", " Zoë ", "1234.5", " 1234.5 ").Replace(salesCSV), ""},
		{"no header", "s.csv", strings.SplitN(salesCSV, "\n", 2)[1], "&columns=code,at,name,units,price"},
		{"other names", "s.csv", "a,b,c,d,e\n" + strings.SplitN(salesCSV, "\n", 2)[1], "&skip=1&columns=code,at,name,units,price"},
		{"decimal commas", "s.csv", with("1.10", "1,10", "1234.5", "1.234,5").Replace(semicolons), ""},
		{"thousands", "s.csv", with("1234.5", `"1,234.5"`).Replace(salesCSV), ""},
		{"12.0", "s.csv", with(",3,", ",3.0,", "12,", "1.2e1,").Replace(salesCSV), ""},
		{"gzip", "s.csv.gz", compress(t, func(b *bytes.Buffer) closer { return gzip.NewWriter(b) }, salesCSV), ""},
		{"zstd", "s.jsonl.zst", compress(t, func(b *bytes.Buffer) closer { w, _ := zstd.NewWriter(b); return w }, salesJSON), ""},
		{"JSON lines", "s.jsonl", salesJSON, ""},
		{"JSON lines with CRLF", "s.jsonl", "\ufeff" + strings.ReplaceAll(strings.TrimSpace(salesJSON), "\n", "\r\n\r\n"), ""},
		{"JSON array", "s.json", "[" + strings.Join(lines, ",") + "]", ""},
		{"multi-line JSON array", "s.json", "\n[\n" + strings.Join(lines, ",\n") + "\n]\n", ""},
		{"multi-line JSON values", "s.json", strings.ReplaceAll(strings.ReplaceAll(salesJSON, ",", ",\n"), "{", "{\n"), ""},
		{"numeric ids", "s.jsonl", with(`"2E10"`, "2E10", `"00417"`, `"00417"`).Replace(salesJSON), "&text=code"},
		{"JSON numbers as text", "s.jsonl", with(":3,", `:"3",`, ":1.10", `:"1.10"`).Replace(salesJSON), ""},
		{"no extension", "s", salesCSV, "&format=csv"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, _, err := loadSales(t, writeTempFile(t, c.file, c.text)+"?key=code&time=at"+c.options)
			require.NoError(t, err)
			for i := range got {
				got[i] = strings.TrimSuffix(got[i], "0") // 1.10 equals 1.1
			}
			require.Equal(t, []string{"00417 10:00:00 00417 Zoë 3 1.1", "2E10 10:01:00 2E10 José 12 1234.5"}, got)
		})
	}
}

// Errors must name the file, line and cause.
func TestInvalidAndAmbiguousFileErrors(t *testing.T) {
	with := func(old, new string) string { return strings.Replace(salesCSV, old, new, 1) }
	for _, c := range []struct{ name, file, text, options, wantText string }{
		{"code page", "s.csv", with("Zoë", "Zo\xeb"), "", "line 2: byte 0xeb is not valid UTF-8"},
		{"code page in JSON", "s.json", "[\n{\"code\":\"Zo\xeb\"}]", "", "s.json: line 2: byte 0xeb is not valid UTF-8"},
		{"mistyped key", "s.csv", salesCSV, "&key=codes", "line 1: column \"codes\" not found; available columns: code, at, " +
			"name, units, price"},
		{"mistyped time", "s.jsonl", salesJSON, "&time=when", "line 1: column \"when\" not found; available columns: code, at, " +
			"name, units, price"},
		{"mistyped key in JSON", "s.jsonl", salesJSON, "&key=codes", "column \"codes\" not found; available columns: code, at, " +
			"name, units, price"},
		{"no header", "s.csv", strings.SplitN(salesCSV, "\n", 2)[1], "", "if the file has no header, name its columns: ?columns="},
		{"duplicate header name", "s.csv", with("price", "units"), "", "line 1: duplicate column name units"},
		{"columns option with header", "s.csv", "\n" + salesCSV, "&columns=code,at,name,units,price",
			"line 2 is a header that repeats the given column names (code, at, name, units, price): skip it with ?skip=2"},
		{"one name too few", "s.csv", salesCSV, "&columns=code,at,name,units", "expected 4 columns: code, at, name, units; name every field"},
		{"a name twice", "s.csv", salesCSV, "&columns=code,at,name,units,units", "duplicate column name units at positions 4 and 5"},
		{"comma", "s.csv", "code,at,price\na,2025-12-21,\"1,105\"\n", "", `the comma in "1,105" may be a decimal comma`},
		{"both", "s.csv", with("1.10", `"1,10"`), "", "inconsistent decimal separators"},
		{"no number", "s.csv", with("1.10", "n/a"), "", `line 2: column price: "n/a" is not a number`},
		{"not whole", "s.csv", with(",3,", ",3.5,"), "", `line 2: column units: 3.5 is not an integer`},
		{"short row", "s.csv", salesCSV + "total,16\n", "", "line 4: got 2 fields, expected 5 columns"},
		{"no time", "s.csv", with("2025-12-21T10:00:00Z", "soon"), "", `line 2: column at: "soon" is not a valid timestamp`},
		{"day or month", "s.csv", "code,at\na,01/02/2025\n", "", "set ?dates=dmy or ?dates=mdy"},
		{"two units", "s.csv", "code,at\na,1766311200\nb,1766311200000\n", "",
			"line 3: column at: inconsistent timestamp units: 1766311200000 looks like milliseconds, but 1766311200 on line 2 looks like seconds"},
		{"quote", "s.csv", with("Zoë", `Zo"ë`), "", `line 2: bare " in an unquoted field`},
		{"nothing", "s.csv", "code,at\n", "", "the file contains no records"},
		{"empty file", "s.jsonl", "", "", "the file contains no records"},
		{"comment", "s.jsonl", "// sales\n" + salesJSON, "", `line 1: "// sales" is not valid JSON`},
		{"cut off", "s.json", "[" + strings.Split(salesJSON, "\n")[0], "", "line 1: "},
		{"broken array", "s.json", "[\n" + strings.Split(salesJSON, "\n")[0] + ",\n]", "", "line 2: invalid JSON"},
		{"numeric id", "s.jsonl", `{"code":417,"at":"2025-12-21"}`, "", "line 1: column code: 417 is a number, but the job expects a string"},
		{"workbook", "s.xlsx", "PK\x03\x04....", "", "save the sheet as CSV"},
		{"unknown", "s.doc", salesCSV, "", "set ?format=csv"},
	} {
		t.Run(c.name, func(t *testing.T) {
			options := "?key=code&time=at"
			if name, _, _ := strings.Cut(c.options, "="); name == "&columns" {
				options += c.options
			} else if name != "" {
				options = strings.Replace(options, name[1:]+"="+map[string]string{"&key": "code", "&time": "at"}[name], c.options[1:], 1)
			}
			file := writeTempFile(t, c.file, c.text)
			_, _, err := loadSales(t, file+options)
			require.ErrorContains(t, err, c.wantText)
			require.ErrorContains(t, err, file)
		})
	}
}

func TestTimes(t *testing.T) {
	want := time.Date(2025, 12, 21, 10, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		text, options string
		want          time.Time
	}{
		{"1766311200", "", want},
		{"1766311200000", "", want},
		{"1766311200000000", "", want},
		{"1766311200000000000", "", want},
		{"1766311200.25", "", want.Add(time.Second / 4)},
		{"1766311200", "&unit=ms", time.UnixMilli(1766311200).UTC()},
		{"20251221", "", want.Add(-10 * time.Hour)},
		{"20251399", "&unit=s", time.Unix(20251399, 0).UTC()},
		{"20251221100000", "", want},
		{"2025-12-21 10:00", "", want},
		{"2025-12-21 10:00", "&zone=America/New_York", want.Add(5 * time.Hour)},
		{"2025-12-21T10:00:00.123456789+00:00", "", want.Add(123456789)},
		{"2025-12-21 15:30:00+0530", "", want},
		{"21.12.2025 10:00:00", "", want},
		{"21/12/2025 10:00", "", want},
		{"12/21/2025 10:00 AM", "", want},
		{"01/02/2025", "&dates=dmy", time.Date(2025, 2, 1, 0, 0, 0, 0, time.UTC)},
	} {
		file := writeTempFile(t, "t.csv", "at\n\""+c.text+"\"\n")
		records, _, err := loadRecords(t, describe.Topic{Name: "in", Value: "json"}, file+"?time=at"+c.options)
		require.NoError(t, err, c.text)
		require.Equal(t, c.want, records[0].Timestamp.UTC(), c.text)
	}
	// The second date determines the day/month order of the first.
	records, _, err := loadRecords(t, describe.Topic{Name: "in", Value: "json"},
		writeTempFile(t, "t.csv", "at\n01/02/2025\n31/01/2025\n")+"?time=at")
	require.NoError(t, err)
	require.Equal(t, time.Date(2025, 2, 1, 0, 0, 0, 0, time.UTC), records[0].Timestamp.UTC())
}

func TestUntypedColumnInference(t *testing.T) {
	file := writeTempFile(t, "s.csv", "code,n,v,w\n7,7,1.10,\n00417,0.5,1.20,3\n")
	for _, c := range []struct{ options, want, wantText string }{
		{"", `{"code":"7","n":7,"v":"1.10"}`, "column v is loaded as text because of 1.10 on line 2; override with ?number=v"},
		{"?number=v&text=n", `{"code":"7","n":"7","v":1.10}`, ""},
	} {
		records, notices, err := loadRecords(t, describe.Topic{Name: "in", Value: "json", Takes: &describe.InputFormat{}}, file+c.options)
		require.NoError(t, err)
		require.Equal(t, c.want, string(records[0].Value))
		require.Contains(t, notices, c.wantText)
	}
}

func TestKeys(t *testing.T) {
	for _, c := range []struct{ encoding, json, want string }{
		{"string", `"ann"`, "ann"},
		{"string", `417`, "417"},
		{"int64", `"417"`, "\x00\x00\x00\x00\x00\x00\x01\xa1"},
		{"int32", `417`, "\x00\x00\x01\xa1"},
		{"json", `"ann"`, `"ann"`},
	} {
		topic := describe.Topic{Name: "in", Key: c.encoding, Value: "json"}
		records, _, err := loadRecords(t, topic, writeTempFile(t, "k.jsonl", `{"id":`+c.json+`}`)+"?key=id")
		require.NoError(t, err)
		require.Equal(t, c.want, string(records[0].Key))
	}
	file := writeTempFile(t, "k.jsonl", `{"id":null}{"id":""}{}`)
	records, notices, err := loadRecords(t, describe.Topic{Name: "in", Key: "string", Value: "json"}, file+"?key=id")
	require.NoError(t, err)
	require.Nil(t, records[0].Key)
	require.Equal(t, []byte{}, records[1].Key, "an empty key must not become null")
	require.Contains(t, notices, "1 of 3 records have no id field and get a null key")
}

// Integers and floats get the right MessagePack types, even if the job does not report its field types.
func TestMessagePack(t *testing.T) {
	csv, jsonl := writeTempFile(t, "s.csv", salesCSV), writeTempFile(t, "s.jsonl", salesJSON)
	untyped := describe.Topic{Name: "in", Value: "msgpack-map"}
	for _, c := range []struct {
		topic describe.Topic
		file  string
	}{{sales("msgpack-map"), csv}, {sales("msgpack-map"), jsonl}, {untyped, csv + "?number=price"}, {untyped, jsonl}} {
		records, _, err := loadRecords(t, c.topic, c.file)
		require.NoError(t, err)
		r, err := openMsgpack(bytes.NewReader(records[0].Value)).next()
		require.NoError(t, err)
		var got []string
		for _, m := range r.value.(object) { // sorted by name
			got = append(got, fmt.Sprintf("%s %T %v", m.name, m.value, m.value))
		}
		require.Equal(t, []string{
			"at string 2025-12-21T10:00:00Z", "code string 00417", "name string Zoë", "price float64 1.1", "units int64 3",
		}, got)
	}
}

func TestSeveralFilesOfATopic(t *testing.T) {
	records, _, err := loadRecords(t, describe.Topic{Name: "in", Value: "json"},
		writeTempFile(t, "a.csv", "code\n1\n2\n"), writeTempFile(t, "b.jsonl", `{"code":"x"}`), writeTempFile(t, "c.csv", "code\nx\n"))
	require.NoError(t, err)
	require.Equal(t, []string{`{"code":"1"}`, `{"code":"2"}`, `{"code":"x"}`, `{"code":"x"}`}, values(records))
}

// NameColumns skips files that have their own ?columns= option or are not CSV.
func TestNameColumns(t *testing.T) {
	var specs []Spec
	for _, file := range []string{"a.csv", "b.csv?columns=at,code", "c.jsonl", "-"} {
		spec, err := Parse("in=" + file)
		require.NoError(t, err)
		specs = append(specs, spec)
	}
	require.NoError(t, NameColumns(specs, "code, at"))
	require.Equal(t, [][]string{{"code", "at"}, {"at", "code"}, nil, {"code", "at"}},
		[][]string{specs[0].Columns, specs[1].Columns, specs[2].Columns, specs[3].Columns})
	require.ErrorContains(t, NameColumns(specs[2:3], "code,at"), "none of the loaded files is CSV")
}

func TestTableAndText(t *testing.T) {
	table, err := Table(t.Context(), writeTempFile(t, "t.csv", "\ufeffSales\n\nB;A\n1;\"2,5\"\n\n3;4\n"), []string{"a", "b"}, "")
	require.NoError(t, err)
	require.Equal(t, "b,a\n\n\n1,\"2,5\"\n\n3,4\n", string(table))
	table, err = Table(t.Context(), writeTempFile(t, "t.csv", "1;2\n3;4\n"), []string{"a", "b"}, "b,a")
	require.NoError(t, err)
	require.Equal(t, "b,a\n1,2\n3,4\n", string(table))
	text, err := Text(t.Context(), writeTempFile(t, "t.txt", "\xff\xfeh\x00i\x00"))
	require.NoError(t, err)
	require.Equal(t, "hi", text)
}
