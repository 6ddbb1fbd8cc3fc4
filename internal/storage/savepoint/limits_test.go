package savepoint

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecordMayHave100MiB(t *testing.T) {
	const framing = 8 // of a record that has only a value
	var file bytes.Buffer
	e, value := NewEncoder(&file), make([]byte, 100<<20-framing+1)
	require.ErrorContains(t, e.Encode(Record{Value: value}), "exceeds the savepoint limit of 104857600 bytes")
	require.NoError(t, e.Encode(Record{Value: value[1:]}))
	require.NoError(t, e.Flush())
	got, err := NewDecoder(&file).Decode()
	require.NoError(t, err)
	require.True(t, bytes.Equal(value[1:], got.Value))
}

// A partition of a repartition topic takes the most, because it has an offset and a file.
func TestManifestHoldsAbout30000Partitions(t *testing.T) {
	withPartitions := func(n int32) *Manifest {
		m := writeSample(t, t.TempDir()).Manifest
		offset, file := m.Offsets[0], m.Files[0]
		offset.Topic, offset.Offset, offset.Watermarks = sampleTopic, math.MaxInt32, &Watermarks{1.8e12, 1.8e12, 1.8e12}
		m.Topics[0].Ends, m.Offsets, m.Files = slices.Repeat([]int64{math.MaxInt32}, int(n)), nil, nil
		for p := range n {
			offset.Partition, file.Partition = p, p
			m.Offsets, m.Files = append(m.Offsets, offset), append(m.Files, file)
		}
		return m
	}
	_, err := encodeManifest(withPartitions(30_000)) // it also decodes the result
	require.NoError(t, err)
	_, err = encodeManifest(withPartitions(50_000))
	require.ErrorContains(t, err, "exceeds the limit of 32 MiB")
}
