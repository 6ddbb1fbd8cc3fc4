package main

import (
	"encoding/binary"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDraw(t *testing.T) {
	picture := draw("records", "keys", []float64{1_000, 10_000, 1_000_000}, []float64{1500, 1200, 300})
	d := xml.NewDecoder(strings.NewReader(picture))
	for {
		_, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
	}
	require.Equal(t, 3, strings.Count(picture, "<circle"))
	require.Contains(t, picture, ">1M<")
	require.NotContains(t, draw("nothing", "keys", nil, nil), "NaN")
	require.NotContains(t, draw("one", "keys", []float64{1}, []float64{0}), "NaN")
}

func TestProbe(t *testing.T) {
	began := time.Now()
	p := &probe{
		sent: map[string][]time.Time{"k": {began, began, began.Add(time.Second)}}, seen: map[string]int{},
		from: began.Add(time.Millisecond), pending: 1,
	}
	p.arrived(&kgo.Record{Key: []byte("k"), Value: count(2)}, began.Add(2*time.Second))
	require.Empty(t, p.latencies, "warm-up inputs are not measured")
	p.arrived(&kgo.Record{Key: []byte("k"), Value: count(3)}, began.Add(3*time.Second))
	p.arrived(&kgo.Record{Key: []byte("k"), Value: count(3)}, began.Add(4*time.Second))
	require.Equal(t, []time.Duration{2 * time.Second}, p.latencies)
	require.Zero(t, p.pending)
}

func count(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
