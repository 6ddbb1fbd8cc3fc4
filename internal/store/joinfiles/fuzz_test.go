package joinfiles

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

const fuzzedRows, fuzzedKeys = 120, 4

// smallLog returns a log with several segments, runs and a tail.
func smallLog(t testing.TB, files vfs.FS) *fixture {
	f := newFixture(t, files, "joins")
	f.Limits.PageEntries, f.Limits.SegmentBytes = 4, 1000
	for from := 0; from < fuzzedRows; from += 10 {
		f.append(from, from+10, func(i int) int { return i % fuzzedKeys })
	}
	return f
}

// readAll looks up each key of a smallLog. It returns the keys and values of the rows.
func readAll(l *Log) (rows []string, _ error) {
	for prefix := range fuzzedKeys {
		for c := l.Seek(rowKey(prefix, 0), fuzzedRows); ; {
			key, value, err := c.Next()
			if err != nil {
				return nil, err
			}
			if key == nil {
				break
			}
			rows = append(rows, string(key)+string(value))
		}
	}
	return rows, nil
}

// The input is tried as a manifest. It is also damage: the number of a file, an offset in two bytes, and the bytes to write there.
func FuzzDamagedLog(f *testing.F) {
	intact := smallLog(f, vfs.NewMem())
	manifest := intact.log.Manifest()
	want, err := readAll(intact.log)
	require.NoError(f, err)
	require.Len(f, want, fuzzedRows)
	require.NotEmpty(f, intact.log.index.runs)
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		files := vfs.NewMem()
		damaged := smallLog(t, files)
		if l, err := damaged.Open("log", data, damaged.log.owner.guard); err == nil {
			again, err := damaged.Open("log", l.Manifest(), nil)
			require.NoError(t, err)
			require.Equal(t, l.Manifest(), again.Manifest())
			_, _ = readAll(l)
		}
		if len(data) < 3 {
			return
		}
		overwrite(t, files, int(data[0]), int64(binary.BigEndian.Uint16(data[1:])), data[3:])
		damaged.reopen(manifest)
		if got, err := readAll(damaged.log); err != nil {
			require.ErrorAs(t, err, new(*CorruptError))
		} else {
			require.Equal(t, want, got)
		}
	}, manifest, []byte("\x00\x00\x04\xff\xff\xff\x7f"), []byte("\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
}

func overwrite(t *testing.T, files vfs.FS, number int, offset int64, data []byte) {
	names, err := files.List("joins")
	require.NoError(t, err)
	slices.Sort(names)
	file, err := files.OpenReadWrite(files.PathJoin("joins", names[number%len(names)]), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	info, err := file.Stat()
	require.NoError(t, err)
	_, err = file.WriteAt(data, offset%(info.Size()+1))
	require.NoError(t, errors.Join(err, file.Close()))
}
