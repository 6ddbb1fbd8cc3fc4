package cdc

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

func TestPositionFormatsAreStable(t *testing.T) {
	const (
		start  = `"system":"7","timeline":2,"slot":"s","client":"C","lsn":"1/A0","commit":"1/B0","changes":5,"stops":1,`
		orders = `"tables":{"16384":{"t":"orders","k":["id"],"n":[1],"f":["i"],"a":"cd","m":9,`
		outbox = `{"format":1,` + start + `"outbox":{"drained":true,"membership":9,"seqs":"AQM=","newest":"2024-01-02T03:04:05Z"}}`
		tables = start + `"behind":{"orders":{"lsn":"1/10","commit":"1/10","changes":2}},"cursors":{"16384":["42"]},` +
			`"excluded":{"16384":[{"e":"public.t.c","n":2,"a":["c","d"],"d":"1/20"}]},` +
			orders + `"r":3,"s":4,"d":5,"x":6,"e":{"16390":"e1/ab"},"rk":["key"],"enc":"f","kf":["id"],` +
			`"copy":"first","removed":"2/0","moved":7,"p":"ab"}}}`
		drifts = `"layouts":{"16384":{"o":{"w":2,"v":1,"m":9},"n":{"w":4,"d":[2],"h":[3],"v":2,"m":9},"s":"1/20"}},` +
			`"drifts":{"orders":{"at":"1/30","cause":"c","truncate":true}},` + orders + `"w":4,"v":5,"kx":6,"rf":"ef","ps":{"16390":[7,8]}}}}`
		repair = `{"format":4,` + start + `"publication":8,"drifts":{"orders":{"at":"1/30","cause":"c","repairable":true,` +
			`"mark":{"id":"0a","offsets":[3,4],"time":"2024-01-02T03:04:05Z"},"again":true}},"columns":{"orders":["id"]}}`
	)
	for stored, want := range map[string]string{
		outbox: outbox,
		repair: repair,
		`{"format":1,` + start + orders + `"p":"ab","copy":"first","after":["42"],"removed":"2/0"}}}`: `{"format":3,` + start +
			`"cursors":{"16384":["42"]},` + orders + `"copy":"first","removed":"2/0","p":"ab"}}}`,
		`{"format":2,` + tables: `{"format":3,` + tables,
		`{"format":3,` + start + `"truncates":true,"distinct":["orders"],` + drifts: `{"format":3,` + start + `"truncates":true,` +
			strings.Replace(drifts, `"rf":"ef",`, "", 1),
	} {
		p, err := decodePosition([]byte(stored), &Options{})
		require.NoError(t, err)
		require.Equal(t, lsn(1<<32|0xA0), p.LSN)
		encoded, err := p.encode()
		require.NoError(t, err)
		require.Equal(t, want, string(encoded))
	}
	seqs, err := decodeSeqs([]byte{1, 3})
	require.NoError(t, err)
	require.Equal(t, []int64{1, 2, 3}, seqs)
}

func TestBadArgumentsArePermanentErrors(t *testing.T) {
	dsn := "host=" + t.TempDir()
	for _, c := range []struct{ dsn, slot, position, want string }{
		{dsn, "Orders", "", "lower-case"},
		{dsn + " password=secret port=x", "s", "", "invalid connection string"},
		{dsn, "s", "42", "not written by package cdc"},
		{dsn, "s", `{"format":2,"tables":{"1":null}}`, "not written by package cdc"},
		{dsn, "s", `{"format":5}`, "later version"},
		{dsn, "s", `{"format":1,"slot":"other"}`, "belongs to slot other"},
	} {
		source := Tables(c.dsn, c.slot, "pub", nil)
		err := source.Open(t.Context(), []byte(c.position))
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), "secret")
		require.True(t, flow.IsPermanent(err))
		require.NoError(t, source.Close())
	}
}

func TestLargestBatchOfScatteredEventsFitsIntoThePosition(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	seqs := []int64{math.MinInt64, math.MaxInt64}
	for next := int64(0); len(seqs) < 2*maxBatchRecords; seqs = append(seqs, next) {
		next += 1 + random.Int64N(1_000_000)
	}
	p := position{Outbox: &outboxState{Seqs: encodeSeqs(slices.Clone(seqs))}}
	encoded, err := p.encode()
	require.NoError(t, err)
	require.LessOrEqual(t, len(encoded), 64<<10, "Ingest would write it in pieces, with each batch")
	got, err := decodeSeqs(p.Outbox.Seqs)
	require.NoError(t, err)
	require.Equal(t, slices.Sorted(slices.Values(seqs)), got)
}

func TestTruncatedMessagesAreMalformed(t *testing.T) {
	update := []byte("\x00\x00\x40\x00K\x00\x02t\x00\x00\x00\x011nN\x00\x02t\x00\x00\x00\x00u")
	described := []byte("\x00\x00\x40\x00public\x00t\x00d\x00\x01\x01id\x00\x00\x00\x00\x17\xff\xff\xff\xff")
	var c change
	for n := range len(update) + 1 {
		d := decoder{rest: update[:n]}
		d.change(updateMessage, &c)
		require.Equal(t, n < len(update), d.malformed, n)
	}
	require.Equal(t, tuple{values: [][]byte{{}, nil}, unchanged: []int{1}}, c.new)
	for n := range len(described) + 1 {
		d := decoder{rest: described[:n]}
		d.relation(nil)
		require.Equal(t, n < len(described), d.malformed, n)
	}
}

func TestTransactionIDsAreWidenedAcrossEpochs(t *testing.T) {
	v := visibility{xmax: 1<<32 + 5, running: map[uint64]bool{1<<32 - 2: true}}
	for xid, want := range map[uint32]bool{math.MaxUint32: true, math.MaxUint32 - 1: false, 4: true, 5: false} {
		require.Equal(t, want, v.seesLogged(xid), xid)
	}
}
