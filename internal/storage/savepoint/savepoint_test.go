package savepoint

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

const (
	sampleID    = "20260301T120000Z-1f2e3d4c"
	sampleTopic = "app-by-key-repartition"
	// golden was written by the first version of Weir with savepoints, from the sample values. It must never be regenerated.
	golden = "testdata/" + sampleID
)

var sampleRecords = []Record{
	{Key: []byte("k"), Value: []byte("v")},
	{Offset: 7, Timestamp: -1, Key: nil, Value: []byte{}},
	{Offset: 300, Timestamp: 1772366400000, Key: []byte{}, Value: nil, Headers: []kgo.RecordHeader{
		{Key: "a", Value: []byte("b")}, {Key: "", Value: nil}, {Key: "a", Value: []byte{}},
	}},
}

var sampleMeta = checkpoint.Meta{
	Partition: 3, Task: 2, Fired: 1, Topic: [16]byte{9}, Partitions: 2, Frontiers: []checkpoint.Frontier{{Store: 5, Closed: 1, Target: 1}},
}

func writeSample(t testing.TB, dest string) *Savepoint {
	s, err := Create(dest, sampleID)
	require.NoError(t, err)
	metadata, err := sampleMeta.Encode()
	require.NoError(t, err)
	m := &Manifest{
		ID: sampleID, App: "app", Created: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), Weir: "v1", Cluster: "<cluster>", PausedMs: 80,
		Inventory: &inventory.Inventory{Layout: 1, Topics: map[string]inventory.Topic{sampleTopic: {
			Format: 1, Role: inventory.Repartition, Unknown: inventory.Unknown{Usage: true}, // as in any inventory without an outline
		}}},
		Topics:  []Topic{{Name: "in", Source: true, Ends: []int64{9}}, {Name: sampleTopic, Role: inventory.Repartition, Ends: []int64{301, 0}}},
		Offsets: []Offset{{Topic: "in", Offset: 5, Epoch: 1, Metadata: metadata, Last: &LastRecord{4, 10, HashRecord(nil, []byte("v"))}}},
	}
	for p, records := range [][]Record{sampleRecords, nil} {
		f, err := s.WriteFile(t.Context(), sampleTopic, int32(p), func(add func(Record) error) (err error) {
			for _, r := range records {
				err = errors.Join(err, add(r))
			}
			return err
		})
		require.NoError(t, err)
		m.Files = append(m.Files, f)
	}
	require.NoError(t, s.Commit(t.Context(), m))
	return s
}

func encode(t testing.TB, records ...Record) []byte {
	var b bytes.Buffer
	e := NewEncoder(&b)
	for _, r := range records {
		require.NoError(t, e.Encode(r))
	}
	require.NoError(t, e.Flush())
	return b.Bytes()
}

func TestRecordEncodingOfFormat1(t *testing.T) {
	require.Equal(t, "07"+"0000026b027600"+"05"+"0e01000100"+"14"+"d80480a8a89495670100"+"03"+"02610262"+"0100"+"026101",
		hex.EncodeToString(encode(t, sampleRecords...)))
}

func TestGoldenAndNewSavepointsHoldTheSample(t *testing.T) {
	fresh := writeSample(t, t.TempDir())
	for _, location := range []string{golden, fresh.Location} {
		s, err := Open(t.Context(), location)
		require.NoError(t, err)
		require.NoError(t, s.Verify(t.Context(), nil))
		n := 0
		require.NoError(t, s.Read(t.Context(), s.Manifest.Files[0], func(r Record) error {
			require.Equal(t, sampleRecords[n], r)
			require.Equal(t, sampleRecords[n].Key == nil, r.Key == nil)
			n++
			return nil
		}))
		require.Len(t, sampleRecords, n)
		meta, err := s.Manifest.Offsets[0].Meta()
		require.NoError(t, err)
		require.Equal(t, sampleMeta, meta)
		s.Manifest.Files = fresh.Manifest.Files // the compressor's output may change
		require.Equal(t, fresh.Manifest, s.Manifest)
	}
}

func verify(t *testing.T, location string) error {
	s, err := Open(t.Context(), location)
	if err != nil {
		return err
	}
	return s.Verify(t.Context(), nil)
}

func TestEveryChangedOrMissingByteOfADataFileIsDetected(t *testing.T) {
	s := writeSample(t, t.TempDir())
	path := filepath.Join(s.Location, s.Manifest.Files[0].Name())
	intact, err := os.ReadFile(path)
	require.NoError(t, err)
	check := func(content []byte, want string) {
		require.NoError(t, os.WriteFile(path, content, 0o600))
		err := verify(t, s.Location)
		require.ErrorIs(t, err, ErrCorrupt)
		require.ErrorContains(t, err, "0.zst: "+want)
	}
	for i := range intact {
		check(intact[:i], "the file is truncated")
		check(slices.Concat(intact[:i], []byte{intact[i] ^ 1}, intact[i+1:]), "checksum mismatch")
	}
	check(append(intact, 0), "the file is longer")
	require.NoError(t, os.Remove(path))
	require.ErrorIs(t, verify(t, s.Location), ErrIncomplete)
}

func TestEveryChangedByteOfTheManifestIsDetected(t *testing.T) {
	intact, err := os.ReadFile(filepath.Join(golden, ManifestName))
	require.NoError(t, err)
	for i := range intact {
		_, err := decodeManifest(slices.Concat(intact[:i], []byte{intact[i] ^ 1}, intact[i+1:]))
		require.ErrorIs(t, err, ErrCorrupt, "byte %d", i)
	}
}

// seal returns a manifest file with a valid checksum for any content.
func seal(body []byte) []byte {
	return []byte(`{"format":1,"sha256":"` + checksum(body) + `","savepoint":` + string(body) + `}`)
}

func TestInvalidManifestsAreRejected(t *testing.T) {
	rename := func(name string) func(*Manifest) {
		return func(m *Manifest) {
			m.Inventory.Topics[name] = m.Inventory.Topics[sampleTopic]
			m.Topics[0].Name, m.Files[0].Topic, m.Files[1].Topic = name, name, name
		}
	}
	for want, change := range map[string]func(*Manifest){
		`invalid topic name "../../etc"`:    rename("../../etc"),
		`invalid topic name ".."`:           rename(".."),
		`"/etc", which is not an internal`:  func(m *Manifest) { m.Files[0].Topic = "/etc" },
		"invalid savepoint ID":              func(m *Manifest) { m.ID = "../x" },
		"invalid application ID":            func(m *Manifest) { m.App = "a\x1b[2J" },
		"the inventory is missing":          func(m *Manifest) { m.Inventory = nil },
		"has 2 partitions but 1 data files": func(m *Manifest) { m.Files = m.Files[:1] },
		"expected the data file of":         func(m *Manifest) { m.Files[1].Partition = 0 },
		"invalid size or checksum":          func(m *Manifest) { m.Files[0].Bytes = -1 },
		"is listed twice":                   func(m *Manifest) { m.Topics = append(m.Topics, m.Topics[0]) },
		"invalid offset":                    func(m *Manifest) { m.Offsets[0].Partition = 1 },
		"repeated or out of order":          func(m *Manifest) { m.Offsets = append(m.Offsets, m.Offsets[0]) },
		"was not written by Weir":           func(m *Manifest) { m.Offsets[0].Metadata = "!" },
		"exceeds the limit":                 func(m *Manifest) { m.Topics[1].Ends = make([]int64, maxManifestValues) },
	} {
		s, err := Open(t.Context(), golden)
		require.NoError(t, err)
		change(s.Manifest)
		body, err := json.Marshal(s.Manifest)
		require.NoError(t, err)
		_, err = decodeManifest(seal(body))
		require.ErrorIs(t, err, ErrCorrupt)
		require.ErrorContains(t, err, want)
	}
}

func TestOpenExplainsUnusableLocations(t *testing.T) {
	dest := t.TempDir()
	s := writeSample(t, dest)
	manifest := filepath.Join(s.Location, ManifestName)
	require.ErrorContains(t, verify(t, dest), "contains savepoints but is not one")
	require.ErrorIs(t, verify(t, filepath.Join(dest, "missing")), fs.ErrNotExist)
	require.ErrorContains(t, verify(t, "s3://bucket/x"), `import _ "github.com/weirstream/weir/s3"`)
	require.ErrorContains(t, verify(t, "gs://bucket/x"), `scheme "gs"`)

	require.NoError(t, os.WriteFile(manifest, []byte(`{"format": 4, "sha256": ["changed"]}`), 0o600))
	require.ErrorIs(t, verify(t, s.Location), ErrNewer)
	require.NoError(t, os.Remove(manifest))
	require.ErrorIs(t, verify(t, s.Location), ErrIncomplete)

	outside := writeSample(t, t.TempDir())
	require.NoError(t, os.Symlink(filepath.Join(outside.Location, ManifestName), manifest))
	require.ErrorContains(t, verify(t, s.Location), "escapes")
}

func compress(t testing.TB, raw []byte, opts ...zstd.EOption) []byte {
	var b bytes.Buffer
	w, err := zstd.NewWriter(&b, append(opts, zstd.WithEncoderConcurrency(1))...)
	require.NoError(t, err)
	_, err = w.Write(raw)
	require.NoError(t, errors.Join(err, w.Flush(), w.Close()))
	return b.Bytes()
}

func TestFilesWithValidChecksumsAndFalseLengthsAreRejected(t *testing.T) {
	one := encode(t, sampleRecords[0])
	for _, c := range []struct {
		content           []byte
		records, rawBytes int64
		want              string
	}{
		{compress(t, binary.AppendUvarint(nil, 1<<50)), 1, 1 << 60, "a record claims"},
		{compress(t, binary.AppendUvarint(nil, MaxRecordBytes)), 1, 1 << 60, "unexpected EOF"},
		{compress(t, []byte{7, 0, 0, 0, 0, 0xff, 0xff, 0x7f}), 1, 8, "malformed record"},
		{compress(t, bytes.Repeat(one, 1000)), 1, 8, "record 2"},
		{compress(t, one), 2, 8, "the content differs"},
		{compress(t, one), 1, math.MaxInt64, "the content differs"},
		{compress(t, one, zstd.WithWindowSize(2*maxReadWindow)), 1, 8, "exceed"},
	} {
		s := &Savepoint{storage: directory(t.TempDir())}
		f := File{Topic: "t", Records: c.records, RawBytes: c.rawBytes, Bytes: int64(len(c.content)), SHA256: checksum(c.content)}
		require.NoError(t, s.storage.Put(t.Context(), f.Name(), func(w io.Writer) error { _, err := w.Write(c.content); return err }))
		err := s.Read(t.Context(), f, func(Record) error { return nil })
		require.ErrorIs(t, err, ErrCorrupt)
		require.ErrorContains(t, err, c.want)
	}
}

// unreadable is a storage whose connection breaks.
type unreadable struct{ Storage }

func (unreadable) Open(context.Context, string) (io.ReadCloser, error) {
	return io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF)), nil
}

func TestStorageFailureIsNotReportedAsCorruption(t *testing.T) {
	s := writeSample(t, t.TempDir())
	s.storage = unreadable{}
	err := s.Verify(t.Context(), nil)
	require.ErrorContains(t, err, "cannot read")
	require.NotErrorIs(t, err, ErrCorrupt)
}

func TestExpiredKeepsTheNewestOfEachApplication(t *testing.T) {
	now := time.Now()
	old := now.Add(-2 * AbandonedAfter)
	var ids []string
	for _, e := range Expired([]Entry{
		{ID: "a1", App: "a", Status: Complete}, {ID: "b1", App: "b", Status: Complete}, {ID: "corrupt", Status: Corrupt, Created: old},
		{ID: "newer", Status: Newer, Created: old}, {ID: "abandoned", Status: Incomplete, Created: old}, {ID: "a2", App: "a", Status: Complete},
		{ID: "a3", App: "a", Status: Complete}, {ID: "in progress", Status: Incomplete, Created: now},
	}, 2, now) {
		ids = append(ids, e.ID)
	}
	require.Equal(t, "a1 abandoned", strings.Join(ids, " "))
}

func TestExpiredKeepsWhatARollbackNeeds(t *testing.T) {
	regular := func(id string) Entry { return Entry{ID: id, App: "a", Status: Complete} }
	safety := func(id, restored string) Entry {
		return Entry{ID: id, App: "a", Status: Complete, AnyRelease: true, ReplacedBy: restored}
	}
	for want, entries := range map[string][]Entry{
		"old":               {regular("old"), regular("good"), safety("unmarked", "")},
		"old between":       {regular("old"), regular("good"), regular("between"), regular("bad"), safety("safety", "good")},
		"good first-safety": {regular("good"), safety("first-safety", "good"), regular("next"), safety("safety", "next")},
		"good":              {regular("good"), safety("safety", "good"), regular("next")},
	} {
		var ids []string
		for _, e := range Expired(entries, 1, time.Now()) {
			ids = append(ids, e.ID)
		}
		require.Equal(t, want, strings.Join(ids, " "))
	}
}

func FuzzRecords(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		partition, key := SplitPlacedKey(data)
		samePartition, sameKey := SplitPlacedKey(PlacedKey(partition, key))
		require.Equal(t, []any{partition, string(key)}, []any{samePartition, string(sameKey)})
		for d := NewDecoder(bytes.NewReader(data)); ; {
			if _, err := d.Decode(); err != nil {
				return
			}
		}
	}, encode(f, sampleRecords...))
}

func FuzzDataFile(f *testing.F) {
	raw := encode(f, sampleRecords...)
	f.Add(compress(f, raw))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, n := File{Records: int64(len(sampleRecords)), RawBytes: int64(len(raw))}, 0
		if err := decodeFile(t.Context(), bytes.NewReader(data), file, func(Record) bool { n++; return true }); err == nil {
			require.Len(t, sampleRecords, n)
		}
	})
}

func FuzzManifest(f *testing.F) {
	s, err := Open(f.Context(), golden)
	require.NoError(f, err)
	body, err := json.Marshal(s.Manifest)
	require.NoError(f, err)
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if m, err := decodeManifest(seal(data)); err == nil {
			for _, file := range m.Files {
				require.True(t, fs.ValidPath(file.Name()))
			}
		}
	}, body)
}
