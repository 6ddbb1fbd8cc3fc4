package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A subject pairs a store with a simple map-based reference model.
type subject interface {
	kind() string
	open(p *Partition, log Changelog, at Progress) error

	change(r *rand.Rand) error            // applies a random change to both
	advance(r *rand.Rand, to int64) error // starts or resumes a Close pass
	closing() bool                        // a Close pass is unfinished
	over() bool                           // a bounded run has ended
	watermark() int64
	flush(commit int64) error
	verify() error // compares the store with the model
	save()         // commits the model
	revert()       // rolls the model back
	progress() Progress
	closed(key string, row []byte, at Progress) bool          // reports whether a row is closed as of at
	expected() map[string]string                              // the committed model's rows, formatted
	checkAuxiliary(rows map[string][]byte, at Progress) error // checks additional rows, such as session markers
	core() *Writeback[string]
	cached() int64 // recounts the cached bytes
	Committed(commit int64, pos Position)
	Evict(n int64) (int64, error)
}

// A modelRow is the expected content of a row.
type modelRow struct {
	value   string
	headers string
	time    int64
	start   int64
	last    int64
	shown   int64
}

func (m modelRow) String() string {
	return fmt.Sprintf("%q time %d start %d last %d shown %d headers %s", m.value, m.time, m.start, m.last, m.shown, m.headers)
}

func formatRow(r *Row[string]) string {
	m := modelRow{r.Value, printHeaders(r.Headers), r.Time, r.Start, r.Last, r.Shown}
	return m.String()
}

func printHeaders(hs []kgo.RecordHeader) string {
	s := ""
	for _, h := range hs {
		s += fmt.Sprintf("%s=%#v;", h.Key, h.Value)
	}
	return s
}

func randomHeaders(r *rand.Rand) []kgo.RecordHeader {
	var hs []kgo.RecordHeader
	for range max(0, r.IntN(8)-5) {
		values := [][]byte{nil, {}, []byte("v"), []byte("a longer value")}
		hs = append(hs, kgo.RecordHeader{Key: [...]string{"", "trace"}[r.IntN(2)], Value: values[r.IntN(len(values))]})
	}
	return hs
}

// sameRows checks that the output of All is sorted and equals the model's rows.
func sameRows(gotKeys, got []string, want map[string]string) error {
	if !slices.IsSorted(gotKeys) {
		return fmt.Errorf("rows are not in order: %q", gotKeys)
	}
	for i, k := range gotKeys {
		if i > 0 && gotKeys[i-1] == k {
			return fmt.Errorf("row %q came twice", k)
		}
		if w, ok := want[k]; !ok {
			return fmt.Errorf("row %q should not be there: %s", k, got[i])
		} else if w != got[i] {
			return fmt.Errorf("row %q is %s\nwant %s", k, got[i], w)
		}
	}
	if len(gotKeys) != len(want) {
		return fmt.Errorf("%d rows, want %d: got %q, want %q", len(gotKeys), len(want), gotKeys, slices.Sorted(maps.Keys(want)))
	}
	return nil
}
