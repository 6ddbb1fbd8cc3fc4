package store

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// The expected values are what the releases write, as literals, so that this test fails if a Pebble update changes the files
// in a way that an application's previous binary might not read.
func TestPebbleFilesHaveTheReleasedFormat(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(new(logBuffer).options(dir))
	require.NoError(t, err)
	flushed := put(t, db, "flushed", 0)
	p := lease(t, db, "key-value")
	bulk := p.Bulk(false, 1<<20)
	bulk.Add([]byte("key"), bytes.Repeat([]byte("large value "), 10_000))
	require.NoError(t, db.Checkpoint())
	before := tables(t, dir)
	require.NoError(t, bulk.Ingest(Position{Offset: 1}))
	written := tables(t, dir)
	require.Contains(t, written, flushed)
	require.Greater(t, len(written), len(before), "no sstable was ingested")
	for _, file := range written {
		requireReleasedTableFormat(t, file)
	}

	require.NoError(t, db.Checkpoint())
	require.NoError(t, pebbleOf(db).Compact(t.Context(), []byte{0}, []byte{0xff}, false))
	require.NoError(t, db.Close())
	for _, file := range tables(t, dir) {
		requireReleasedTableFormat(t, file)
	}
	blobs, err := filepath.Glob(filepath.Join(dir, "pebble", "*.blob"))
	require.NoError(t, err)
	require.Empty(t, blobs, "Mend cannot attribute a corrupt blob file to store partitions")
	found, err := pebble.Peek(filepath.Join(dir, "pebble"), vfs.Default)
	require.NoError(t, err)
	require.EqualValues(t, 24, found.FormatMajorVersion)
}

func requireReleasedTableFormat(t *testing.T, file string) {
	t.Helper()
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	r, err := sstable.NewMemReader(data, sstable.ReaderOptions{})
	require.NoError(t, err)
	defer r.Close()
	format, err := r.TableFormat()
	require.NoError(t, err)
	properties, err := r.ReadPropertiesBlock(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, []string{"(Pebble,v7)", "Snappy", "DefaultKeySchema(leveldb.BytewiseComparator,16)"},
		[]string{format.String(), properties.CompressionName, properties.KeySchemaName}, file)
}
