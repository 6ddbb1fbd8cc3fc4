package fileimport

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// countRows parses text in a format, and returns the number of rows.
func countRows(format, text string) (n int, _ error) {
	f := &file{spec: Spec{Format: format}, topic: describe.Topic{Value: "bytes"}, notify: func(string, ...any) {}}
	limited := &rowLimiter{in: strings.NewReader(text)}
	rows, err := f.open(limited)
	for ; err == nil; n++ {
		limited.startRow()
		if _, err = rows.next(); err == io.EOF {
			return n, nil
		}
	}
	return n, err
}

func packedLength(code byte, n int) string {
	return string(binary.BigEndian.AppendUint32([]byte{code}, uint32(n)))
}

func TestRowLimits(t *testing.T) {
	repeat := strings.Repeat
	columns := func(separator string) func(int) string {
		return func(n int) string {
			return "sep=" + separator + "\na" + separator + "b\n\"1" + repeat(separator, n) + "\n\"" + repeat(separator, n-1) + "\n"
		}
	}
	for _, c := range []struct {
		name, format string
		file         func(n int) string
		limit, step  int
		rows         int
		refusal      string
	}{
		{"columns", "csv", columns(";"), maxColumns, 1, 1, "line 3: the record has more than 16384 columns"},
		{"values in a line", "json", func(n int) string { return "{}\n[" + repeat("0,", n-2) + "0]\n" },
			maxValues, 1, 2, "line 2: the record has more than 1000000 values"},
		{"values in an array", "json", func(n int) string { return "[\n{},\n[" + repeat("0,\n", n-2) + "0]]" },
			maxValues, 1, 2, "line 3: the record has more than 1000000 values"},
		{"packed values", "msgpack", func(n int) string { return "\x01" + packedLength(0xdd, n-1) + repeat("\x00", n-1) },
			maxValues, 1, 2, "value 2: the record has more than 1000000 values"},
		{"depth", "json", func(n int) string { return "{\n\"a\":" + repeat("[", n-1) + repeat("]", n-1) + "}" },
			maxDepth, 1, 1, "line 2: invalid JSON: exceeded max depth"},
		{"packed depth", "msgpack", func(n int) string { return repeat("\x91", n) + "\x00" },
			maxDepth, 1, 1, "value 1: the record is nested more than 10000 levels"},
		{"bytes of a line", "text", func(n int) string { return "a\n" + repeat("a", n-1) + "\n" + repeat("a", 1<<20) },
			maxRowBytes, 2 * readAheadBytes, 3, "line 2: the record exceeds the size limit of 64 MiB"},
		{"bytes of a field", "csv", func(n int) string { return "a,b\n1,\"" + repeat("a", n-5) + "\"\n" },
			maxRowBytes, 2 * readAheadBytes, 1, "line 2: the record exceeds the size limit of 64 MiB"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.limit == maxRowBytes {
				tier.Integration(t, "parses 128 MiB")
			}
			rows, err := countRows(c.format, c.file(c.limit))
			require.NoError(t, err)
			require.Equal(t, c.rows, rows)
			_, err = countRows(c.format, c.file(c.limit+c.step))
			require.ErrorContains(t, err, c.refusal)
		})
	}
}

func TestTruncatedMessagePackIsNotTakenForTheEnd(t *testing.T) {
	for _, truncated := range []string{"\x92\x01", "\x81\xa1a", "\xa3a", "\xd6\xff"} {
		_, err := countRows("msgpack", "\x01"+truncated)
		require.ErrorContains(t, err, "value 2: invalid or truncated MessagePack")
	}
}

// endlessFile writes a gzip file of start, followed by about 1,000 MB of unit.
func endlessFile(t *testing.T, name, start, unit string) string {
	member := func(text string) string {
		return compress(t, func(b *bytes.Buffer) interface {
			Write([]byte) (int, error)
			Close() error
		} {
			return gzip.NewWriter(b)
		}, text)
	}
	return writeTempFile(t, name+".gz", member(start)+strings.Repeat(member(strings.Repeat(unit, 1_000_000/len(unit))), 1000))
}

func TestEndlessRecordIsRefusedWithinLimitedMemory(t *testing.T) {
	const fileVariable, tooLarge = "ENDLESS_FILE", ": the record exceeds the size limit"
	if path := os.Getenv(fileVariable); path != "" { // in the child process
		loader := &Loader{Notify: func(string, ...any) {}}
		fmt.Println(loader.KeyedRows(t.Context(), Spec{File: path, Key: "a"}, nil, func(string, json.RawMessage, time.Time) error { return nil }))
		return
	}
	tier.Integration(t, "parses 64 MiB of each file")
	for _, c := range []struct{ file, start, unit, refusal string }{
		{"line.txt", "", "a", "line 1" + tooLarge},
		{"line.jsonl", "{\"a\":1}\n", "a", "line 2" + tooLarge},
		{"quote.csv", "a,b\n1,2\n3,\"", "abcdefg\n", "line 3" + tooLarge},
		{"columns.csv", "a,b\n1,2\n", "a,", "line 3: the record has more than 16384 columns"},
		{"string.json", "\n{\"a\":\n\"", "a", "line 2" + tooLarge},
		{"wrapped.json", "{\"rows\":[", "{\"a\":12345678},\n", "line 1" + tooLarge},
		{"nested.msgpack", "", "\x91", "value 1: the record is nested"},
		{"string.msgpack", packedLength(0xdb, 1<<30), "a", "value 1" + tooLarge},
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), fileVariable+"="+endlessFile(t, c.file, c.start, c.unit))
		child := proc.StartInTest(t, cmd)
		peak, err := child.WaitWithin(256, 2*time.Minute)
		require.NoError(t, err, c.file)
		require.Contains(t, child.Tail(), c.file+".gz: "+c.refusal)
		t.Logf("%s: peak RSS: %d MiB", c.file, peak)
	}
}
