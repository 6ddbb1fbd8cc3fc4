package fileimport

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkFiles measures converting a file to records, without a broker.
func BenchmarkFiles(b *testing.B) {
	const rows = 20_000
	for name, row := range map[string]string{
		"s.csv": "00417,2025-12-21T10:00:00Z,Zoë,3,1.10\n", "s.jsonl": strings.SplitAfter(salesJSON, "\n")[0],
	} {
		b.Run(name, func(b *testing.B) {
			text := strings.Repeat(row, rows)
			if name == "s.csv" {
				text = "code,at,name,units,price\n" + text
			}
			spec, err := Parse("in=" + writeTempFile(b, name, text) + "?key=code&time=at")
			if err != nil {
				b.Fatal(err)
			}
			b.SetBytes(int64(len(text)))
			b.ReportAllocs()
			for b.Loop() {
				l := &Loader{Notify: func(string, ...any) {}}
				s, err := l.open(b.Context(), sales("json"), 4, []Spec{spec})
				if err == nil {
					err = s.validate(b.Context(), func() {}, func(*kgo.Record) error { return nil })
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
