package fileimport

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/weirstream/weir/internal/job/describe"
)

func TestMultibyteRunesAcrossBufferBoundaries(t *testing.T) {
	want := strings.Repeat("aéë€😀\n", 20_000)
	for _, r := range []io.Reader{strings.NewReader(want), iotest.OneByteReader(strings.NewReader(want))} {
		got, err := io.ReadAll(toUTF8(r, ""))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}

	_, err := io.ReadAll(toUTF8(strings.NewReader(want+"x\xe2"), ""))
	require.ErrorContains(t, err, `line 20001: `)
}

// textFiles has the same two sales in every kind of text file.
var textFiles = map[string]string{
	"s.csv":   salesCSV,
	"s.tsv":   strings.ReplaceAll(salesCSV, ",", "\t"),
	"s.jsonl": salesJSON,
	"s.json":  "[" + strings.Replace(salesJSON, "\n", ",\n", 1) + "]",
	"s.txt":   "één Zoë\nJosé",
}

func topicFor(file string) describe.Topic {
	if file == "s.txt" {
		return describe.Topic{Name: "in", Key: "string", Value: "string", Takes: &describe.InputFormat{}}
	}
	return sales("json")
}

func TestWideEncodingIsRejectedUnlessMarkedOrNamedUTF16(t *testing.T) {
	for name, e := range map[string]encoding.Encoding{
		"UTF-16LE":          unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		"UTF-16BE":          unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
		"UTF-32LE":          utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM),
		"UTF-32BE":          utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM),
		"UTF-32LE with BOM": utf32.UTF32(utf32.LittleEndian, utf32.UseBOM),
		"UTF-32BE with BOM": utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
	} {
		t.Run(name, func(t *testing.T) {
			requireRejected := func(file string, err error) {
				t.Helper()
				require.ErrorContains(t, err, file+": line 1: found a NUL character")
				require.ErrorContains(t, err, "save the file as UTF-8")
				require.ErrorContains(t, err, "?encoding=utf-16le")
			}
			for file, text := range textFiles {
				encoded, err := e.NewEncoder().String(text)
				require.NoError(t, err)
				path := writeTempFile(t, file, encoded)
				options := []string{"", "?encoding=utf-8", "?encoding=windows-1252", "?format=csv&skip=1"}
				if strings.HasPrefix(name, "UTF-32") {
					options = append(options, "?encoding=utf-16le", "?encoding=utf-16be")
				} else {
					want, _, err := loadRecords(t, topicFor(file), writeTempFile(t, file, text))
					require.NoError(t, err)
					got, _, err := loadRecords(t, topicFor(file), path+"?encoding="+name)
					require.NoError(t, err)
					require.Equal(t, values(want), values(got))
				}
				for _, o := range options {
					_, _, err = loadRecords(t, topicFor(file), path+o)
					requireRejected(file, err)
				}
				_, err = Text(t.Context(), path)
				requireRejected(file, err)
				_, err = Table(t.Context(), path, []string{"code"}, "")
				requireRejected(file, err)
			}
		})
	}
}

func TestInvalidByteIsReportedWithFileLineAndRemedy(t *testing.T) {
	for file, text := range textFiles {
		text = strings.Replace(text, "José", "Jos\xe9", 1)
		line := 1 + strings.Count(text[:strings.Index(text, "Jos")], "\n")
		for _, saved := range []string{text, "\ufeff" + text, strings.ReplaceAll(text, "\n", "\r"), strings.ReplaceAll(text, "\n", "\r\n")} {
			_, _, err := loadRecords(t, topicFor(file), writeTempFile(t, file, saved))
			require.ErrorContains(t, err, fmt.Sprintf("%s: line %d: byte 0xe9 is not valid UTF-8", file, line), "%q", saved)
			require.ErrorContains(t, err, "?encoding=windows-1252")
		}
	}
}
