package load

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/weirstream/weir/internal/job/describe"
)

// sales is a topic of which the job says what it takes.
func sales(encoding string) describe.Topic {
	return describe.Topic{Name: "in", Key: "string", Value: encoding, Takes: &describe.Takes{Value: &describe.Shape{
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

// sold are the sales of a file as a job reads them.
func sold(t *testing.T, file string) (list []string, said string, err error) {
	t.Helper()
	records, said, err := loaded(t, sales("json"), file)
	for _, r := range records {
		v, err := new(parser).parse(r.Value)
		require.NoError(t, err)
		at := func(name string) any { v, _ := v.(object).find(name); return v }
		list = append(list, fmt.Sprintf("%s %s %v %v %v %v",
			r.Key, r.Timestamp.UTC().Format(time.TimeOnly), at("code"), at("name"), at("units"), at("price")))
	}
	return list, said, err
}

func packedBy(t *testing.T, pack func(*bytes.Buffer) interface {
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

// TestTheSameHoweverItWasSaved writes two sales in the ways in which people and
// programs save them.
func TestTheSameHoweverItWasSaved(t *testing.T) {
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
		{"as it is", "s.csv", salesCSV, ""},
		{"byte-order mark and Windows", "s.csv", "\ufeff" + strings.ReplaceAll(salesCSV, "\n", "\r\n"), ""},
		{"old Mac", "s.csv", strings.ReplaceAll(salesCSV, "\n", "\r"), ""},
		{"UTF-16", "s.csv", utf16, ""},
		{"UTF-16 without a mark", "s.csv", unmarked, ""},
		{"Latin-1", "s.csv", latin, "&encoding=latin1"},
		{"accents apart", "s.csv", with("ë", "e\u0308", "é", "e\u0301").Replace(salesCSV), ""},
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
		{"gzip", "s.csv.gz", packedBy(t, func(b *bytes.Buffer) closer { return gzip.NewWriter(b) }, salesCSV), ""},
		{"zstd", "s.jsonl.zst", packedBy(t, func(b *bytes.Buffer) closer { w, _ := zstd.NewWriter(b); return w }, salesJSON), ""},
		{"JSON lines", "s.jsonl", salesJSON, ""},
		{"JSON lines of Windows", "s.jsonl", "\ufeff" + strings.ReplaceAll(strings.TrimSpace(salesJSON), "\n", "\r\n\r\n"), ""},
		{"JSON array", "s.json", "[" + strings.Join(lines, ",") + "]", ""},
		{"JSON array over lines", "s.json", "\n[\n" + strings.Join(lines, ",\n") + "\n]\n", ""},
		{"JSON over lines", "s.json", strings.ReplaceAll(strings.ReplaceAll(salesJSON, ",", ",\n"), "{", "{\n"), ""},
		{"numeric ids", "s.jsonl", with(`"2E10"`, "2E10", `"00417"`, `"00417"`).Replace(salesJSON), "&text=code"},
		{"JSON numbers as text", "s.jsonl", with(":3,", `:"3",`, ":1.10", `:"1.10"`).Replace(salesJSON), ""},
		{"no extension", "s", salesCSV, "&format=csv"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, _, err := sold(t, written(t, c.file, c.text)+"?key=code&time=at"+c.options)
			require.NoError(t, err)
			for i := range got {
				got[i] = strings.TrimSuffix(got[i], "0") // 1.10 and 1.1 are one number
			}
			require.Equal(t, []string{"00417 10:00:00 00417 Zoë 3 1.1", "2E10 10:01:00 2E10 José 12 1234.5"}, got)
		})
	}
}

// TestWhatIsAmbiguousOrWrongIsSaid asks for messages that name the file, the line
// and the cause.
func TestWhatIsAmbiguousOrWrongIsSaid(t *testing.T) {
	with := func(old, new string) string { return strings.Replace(salesCSV, old, new, 1) }
	for _, c := range []struct{ name, file, text, options, says string }{
		{"code page", "s.csv", with("Zoë", "Zo\xeb"), "",
			`line 2: "Zo\xeb" is not UTF-8: say which encoding the file has, as ?encoding=windows-1252, by which this is "Zoë"`},
		{"code page in JSON", "s.json", "[\n{\"code\":\"Zo\xeb\"}]", "", `s.json: line 2: "Zo\xeb" is not UTF-8`},
		{"mistyped key", "s.csv", salesCSV, "&key=codes", "line 1: there is no column \"codes\", but code, at, name, units, price"},
		{"mistyped time", "s.jsonl", salesJSON, "&time=when", "line 1: there is no column \"when\", but code, at, name, units, price"},
		{"mistyped key in JSON", "s.jsonl", salesJSON, "&key=codes", "there is no column \"codes\", but code, at, name, units, price"},
		{"no header", "s.csv", strings.SplitN(salesCSV, "\n", 2)[1], "", "if the file has no header, give its columns: ?columns="},
		{"two columns of one name", "s.csv", with("price", "units"), "", "line 1: two columns are called units"},
		{"names for a file that has some", "s.csv", "\n" + salesCSV, "&columns=code,at,name,units,price",
			"line 2: it is a header, which holds the names that are given for the columns, code, at, name, units, price: leave it out by ?skip=2"},
		{"one name too few", "s.csv", salesCSV, "&columns=code,at,name,units", "there are 4 columns: code, at, name, units; give each field"},
		{"a name twice", "s.csv", salesCSV, "&columns=code,at,name,units,units", "two columns are given the name units, the 4. and the 5."},
		{"comma", "s.csv", "code,at,price\na,2025-12-21,\"1,105\"\n", "", `the comma in "1,105" may be a decimal comma`},
		{"both", "s.csv", with("1.10", `"1,10"`), "", "has a decimal comma, and the other a decimal point"},
		{"no number", "s.csv", with("1.10", "n/a"), "", `line 2: column price: "n/a" is no number`},
		{"not whole", "s.csv", with(",3,", ",3.5,"), "", `line 2: column units: 3.5 is no whole number`},
		{"short row", "s.csv", salesCSV + "total,16\n", "", "line 4: it has 2 fields, and there are 5 columns"},
		{"no time", "s.csv", with("2025-12-21T10:00:00Z", "soon"), "", `line 2: column at: "soon" is no time`},
		{"day or month", "s.csv", "code,at\na,01/02/2025\n", "", "say ?dates=dmy or ?dates=mdy"},
		{"two units", "s.csv", "code,at\na,1766311200\nb,1766311200000\n", "",
			"line 3: column at: 1766311200000 would be in milliseconds, and 1766311200 on line 2 in seconds"},
		{"quote", "s.csv", with("Zoë", `Zo"ë`), "", `line 2: there is a " in a field`},
		{"nothing", "s.csv", "code,at\n", "", "it holds no records"},
		{"nothing at all", "s.jsonl", "", "", "it holds no records"},
		{"comment", "s.jsonl", "// sales\n" + salesJSON, "", `line 1: "// sales" is no JSON`},
		{"cut off", "s.json", "[" + strings.Split(salesJSON, "\n")[0], "", "line 1: "},
		{"broken array", "s.json", "[\n" + strings.Split(salesJSON, "\n")[0] + ",\n]", "", "line 2: it is no JSON"},
		{"numeric id", "s.jsonl", `{"code":417,"at":"2025-12-21"}`, "", "line 1: column code: 417 is a number, and the job takes text"},
		{"workbook", "s.xlsx", "PK\x03\x04....", "", "save the sheet as CSV"},
		{"unknown", "s.doc", salesCSV, "", "say ?format=csv"},
	} {
		t.Run(c.name, func(t *testing.T) {
			options := "?key=code&time=at"
			if name, _, _ := strings.Cut(c.options, "="); name == "&columns" {
				options += c.options
			} else if name != "" {
				options = strings.Replace(options, name[1:]+"="+map[string]string{"&key": "code", "&time": "at"}[name], c.options[1:], 1)
			}
			file := written(t, c.file, c.text)
			_, _, err := sold(t, file+options)
			require.ErrorContains(t, err, c.says)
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
		{"20251399", "", time.Unix(20251399, 0).UTC()},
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
		file := written(t, "t.csv", "at\n\""+c.text+"\"\n")
		records, _, err := loaded(t, describe.Topic{Name: "in", Value: "json"}, file+"?time=at"+c.options)
		require.NoError(t, err, c.text)
		require.Equal(t, c.want, records[0].Timestamp.UTC(), c.text)
	}
	// The last date shows what the first is.
	records, _, err := loaded(t, describe.Topic{Name: "in", Value: "json"}, written(t, "t.csv", "at\n01/02/2025\n31/01/2025\n")+"?time=at")
	require.NoError(t, err)
	require.Equal(t, time.Date(2025, 2, 1, 0, 0, 0, 0, time.UTC), records[0].Timestamp.UTC())
}

// TestColumnsWithoutATypeAreNumbersIfNothingIsLost has a job that takes anything,
// and one of an older version, which does not say what it takes.
func TestColumnsWithoutATypeAreNumbersIfNothingIsLost(t *testing.T) {
	file := written(t, "s.csv", "code,n,v,w\n7,7,1.10,\n00417,0.5,1.20,3\n")
	for _, c := range []struct {
		takes         *describe.Takes
		options, want string
		says          string
	}{
		{&describe.Takes{}, "", `{"code":"7","n":7,"v":"1.10"}`, "column v stays text, as 1.10 on line 2; ?number=v makes numbers of it"},
		{&describe.Takes{}, "?number=v&text=n", `{"code":"7","n":"7","v":1.10}`, ""},
		{nil, "", `{"code":"7","n":7,"v":1.10}`, "column v holds numbers, as 1.10 on line 2; ?text=v keeps it as it is"},
	} {
		records, said, err := loaded(t, describe.Topic{Name: "in", Value: "json", Takes: c.takes}, file+c.options)
		require.NoError(t, err)
		require.Equal(t, c.want, string(records[0].Value))
		require.Contains(t, said, c.says)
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
		records, _, err := loaded(t, topic, written(t, "k.jsonl", `{"id":`+c.json+`}`)+"?key=id")
		require.NoError(t, err)
		require.Equal(t, c.want, string(records[0].Key))
	}
	file := written(t, "k.jsonl", `{"id":null}{"id":""}{}`)
	records, said, err := loaded(t, describe.Topic{Name: "in", Key: "string", Value: "json"}, file+"?key=id")
	require.NoError(t, err)
	require.Nil(t, records[0].Key)
	require.Equal(t, []byte{}, records[1].Key, "an empty key is one")
	require.Contains(t, said, "1 of 3 records have no id, and so no key")
}

// TestMessagePack has numbers of the kinds that the job's fields are, also for a job
// that does not say what it takes.
func TestMessagePack(t *testing.T) {
	csv, jsonl := written(t, "s.csv", salesCSV), written(t, "s.jsonl", salesJSON)
	old := describe.Topic{Name: "in", Value: "msgpack-map"}
	for _, c := range []struct {
		topic describe.Topic
		file  string
	}{{sales("msgpack-map"), csv}, {sales("msgpack-map"), jsonl}, {old, csv}, {old, jsonl}} {
		records, _, err := loaded(t, c.topic, c.file)
		require.NoError(t, err)
		r, err := (&packed{d: msgpack.NewDecoder(bytes.NewReader(records[0].Value))}).next()
		require.NoError(t, err)
		var got []string
		for _, m := range r.value.(object) { // by name
			got = append(got, fmt.Sprintf("%s %T %v", m.name, m.value, m.value))
		}
		require.Equal(t, []string{
			"at string 2025-12-21T10:00:00Z", "code string 00417", "name string Zoë", "price float64 1.1", "units int64 3",
		}, got)
	}
}

func TestSeveralFilesOfATopic(t *testing.T) {
	records, _, err := loaded(t, describe.Topic{Name: "in", Value: "json"},
		written(t, "a.csv", "code\n1\n2\n"), written(t, "b.jsonl", `{"code":"x"}`), written(t, "c.csv", "code\nx\n"))
	require.NoError(t, err)
	require.Equal(t, []string{`{"code":"1"}`, `{"code":"2"}`, `{"code":"x"}`, `{"code":"x"}`}, values(records))
}

// TestColumnsOfAllFiles has one file whose columns are named behind it, and one that is no table.
func TestColumnsOfAllFiles(t *testing.T) {
	var specs []Spec
	for _, file := range []string{"a.csv", "b.csv?columns=at,code", "c.jsonl", "-"} {
		spec, err := Parse("in=" + file)
		require.NoError(t, err)
		specs = append(specs, spec)
	}
	require.NoError(t, NameColumns(specs, "code, at"))
	require.Equal(t, [][]string{{"code", "at"}, {"at", "code"}, nil, {"code", "at"}},
		[][]string{specs[0].Columns, specs[1].Columns, specs[2].Columns, specs[3].Columns})
	require.ErrorContains(t, NameColumns(specs[2:3], "code,at"), "no file that is loaded is a table")
}

func TestTableAndText(t *testing.T) {
	table, err := Table(t.Context(), written(t, "t.csv", "\ufeffSales\n\nB;A\n1;\"2,5\"\n\n3;4\n"), []string{"a", "b"}, "")
	require.NoError(t, err)
	require.Equal(t, "b,a\n\n\n1,\"2,5\"\n\n3,4\n", string(table))
	table, err = Table(t.Context(), written(t, "t.csv", "1;2\n3;4\n"), []string{"a", "b"}, "b,a")
	require.NoError(t, err)
	require.Equal(t, "b,a\n1,2\n3,4\n", string(table))
	text, err := Text(t.Context(), written(t, "t.txt", "\xff\xfeh\x00i\x00"))
	require.NoError(t, err)
	require.Equal(t, "hi", text)
}
