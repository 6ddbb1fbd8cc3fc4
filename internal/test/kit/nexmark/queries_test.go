//go:build !race

//weir:integration
package nexmark_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/nexmark"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

// written returns a function that reads a query's output as serialized key-value pairs.
func written[K, V any](keys serde.Serde[K], values serde.Serde[V]) func(*testing.T, *streamtest.Driver) [][2][]byte {
	return func(t *testing.T, d *streamtest.Driver) (pairs [][2][]byte) {
		for _, r := range d.Received(stream.NewTopic("out", keys, values)) {
			k, err := keys.Append(nil, r.Key)
			require.NoError(t, err)
			v, err := values.Append(nil, r.Value)
			require.NoError(t, err)
			pairs = append(pairs, [2][]byte{k, v})
		}
		return pairs
	}
}

var outputs = map[string]func(*testing.T, *streamtest.Driver) [][2][]byte{
	"q0":  written(serde.Int64, serde.Serde[nexmark.Bid](nexmark.BidSerde{})),
	"q1":  written(serde.Int64, serde.Serde[nexmark.Bid](nexmark.BidSerde{})),
	"q2":  written(serde.Int64, serde.Int64),
	"q3":  written(serde.Int64, serde.String),
	"q4":  written(serde.Int64, serde.Int64),
	"q5":  written(serde.Int64, serde.Serde[nexmark.Pair](nexmark.PairSerde{})),
	"q6":  written(serde.Int64, serde.Int64),
	"q7":  written(serde.Int64, serde.Serde[nexmark.Pair](nexmark.PairSerde{})),
	"q8":  written(serde.Int64, serde.Int64),
	"q9":  written(serde.Int64, serde.Serde[nexmark.Sale](nexmark.SaleSerde{})),
	"q11": written(serde.Windowed(serde.Int64), serde.Int64),
	"q12": written(serde.TimeWindowed(serde.Int64, nexmark.Size), serde.Int64),
	"q13": written(serde.Int64, serde.Serde[nexmark.Row](nexmark.RowSerde{})),
	"q14": written(serde.Int64, serde.Serde[nexmark.Row](nexmark.RowSerde{})),
	"q15": written(serde.Int64, serde.Serde[nexmark.Day](nexmark.DaySerde{})),
	"q16": written(serde.Serde[nexmark.InChannel](nexmark.InChannelSerde{}), serde.Serde[nexmark.Report](nexmark.ReportSerde{})),
	"q17": written(serde.TimeWindowed(serde.Int64, nexmark.DayLong), serde.Serde[nexmark.Prices](nexmark.PricesSerde{})),
	"q18": written(serde.Serde[nexmark.Pair](nexmark.PairSerde{}), serde.Serde[nexmark.Offer](nexmark.OfferSerde{})),
	"q19": written(serde.Int64, serde.Serde[nexmark.Highest](nexmark.HighestSerde{})),
	"q20": written(serde.Int64, serde.Serde[nexmark.Sale](nexmark.SaleSerde{})),
	"q21": written(serde.Int64, serde.Serde[nexmark.Row](nexmark.RowSerde{})),
	"q22": written(serde.Int64, serde.Serde[nexmark.Row](nexmark.RowSerde{})),
}

// TestQueries checks every query against its expected output, with three partitions, two workers and injected crashes.
func TestQueries(t *testing.T) {
	tier.Integration(t, "runs every query with crashes")
	base := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	events := nexmark.Events{N: 3000, Base: base.UnixMilli(), Rate: 30}
	for _, q := range nexmark.Queries {
		t.Run(q.Name, func(t *testing.T) {
			t.Parallel()
			d := streamtest.New(t, q.Topology("nexmark", "in", "out"), streamtest.Partitions(3), streamtest.Workers(2), streamtest.CrashEvery(500))
			send(t, d, q, events)
			d.Finish()
			check := nexmark.NewCheck(q, events)
			for _, p := range outputs[q.Name](t, d) {
				require.NoError(t, check.Record(p[0], p[1]))
			}
			require.NoError(t, check.Done())
		})
	}
}

// send feeds the events to the query's input topics.
func send(t *testing.T, d *streamtest.Driver, q nexmark.Query, events nexmark.Events) {
	reads := map[string]bool{}
	for _, in := range slices.Concat(q.Inputs, q.Beside) {
		reads[in] = true
	}
	for key := int64(0); reads["side"] && key < nexmark.SideRows; key++ {
		d.Send(stream.NewTopic("in-side", serde.Int64, serde.String), key, nexmark.SideRow(key), time.UnixMilli(events.Base))
	}
	require.NoError(t, events.Each(nexmark.Visitor{
		Person: func(p nexmark.Person) error {
			if reads["persons"] {
				d.Send(stream.NewTopic("in-persons", serde.Int64, nexmark.PersonSerde{}), p.ID, p, time.UnixMilli(p.Time))
			}
			return nil
		},
		Auction: func(a nexmark.Auction) error {
			if reads["auctions"] {
				d.Send(stream.NewTopic("in-auctions", serde.Int64, nexmark.AuctionSerde{}), a.ID, a, time.UnixMilli(a.Time))
			}
			return nil
		},
		Bid: func(b nexmark.Bid) error {
			if reads["bids"] {
				d.Send(stream.NewTopic("in-bids", serde.Int64, nexmark.BidSerde{}), b.Auction, b, time.UnixMilli(b.Time))
			}
			if reads["offers"] {
				d.Send(stream.NewTopic("in-offers", serde.Int64, nexmark.OfferSerde{}), b.Auction, nexmark.OfferOf(b), time.UnixMilli(b.Time))
			}
			return nil
		},
	}))
}
