package realistic

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strconv"
)

// customers is the number of customers. The customer of rank r places orders in proportion to 1/r (Zipf's law).
const customers = 100_000

var (
	countries = []string{"DE", "US", "FR", "GB", "NL", "ES", "IT", "PL"}
	tiers     = []string{"standard", "standard", "silver", "gold"}
	cities    = []string{"Berlin", "Chicago", "Lyon", "Manchester", "Utrecht", "Valencia", "Torino", "Gdansk"}
	methods   = []string{"card", "card", "transfer", "wallet"}
)

type item struct {
	sku             []byte
	quantity, cents int64
}

type order struct {
	id, customer   []byte
	customerNumber int
	placed         int64
	items          []item
}

func (o order) country() string { return countries[o.customerNumber%len(countries)] }

func (o order) total() (cents int64) {
	for _, it := range o.items {
		cents += it.quantity * it.cents
	}
	return cents
}

// A generator makes the same orders on every run.
type generator struct {
	random     *rand.Rand
	cumulative []float64 // the customers' cumulative weights
}

func newGenerator() *generator {
	g := &generator{random: rand.New(rand.NewPCG(1, 2)), cumulative: make([]float64, customers)}
	sum := 0.0
	for rank := range g.cumulative {
		sum += 1 / float64(rank+1)
		g.cumulative[rank] = sum
	}
	return g
}

func (g *generator) id() []byte {
	var raw [16]byte
	binary.BigEndian.PutUint64(raw[:], g.random.Uint64())
	binary.BigEndian.PutUint64(raw[8:], g.random.Uint64())
	return hex.AppendEncode(make([]byte, 0, 2*len(raw)), raw[:])
}

func (g *generator) order(ms int64) order {
	customer, _ := slices.BinarySearch(g.cumulative, g.random.Float64()*g.cumulative[customers-1])
	o := order{id: g.id(), customer: customerKey(customer), customerNumber: customer, placed: ms, items: make([]item, 1+g.random.IntN(5))}
	for i := range o.items {
		o.items[i] = item{numbered("SKU-", 1e6+g.random.IntN(1e6)), 1 + g.random.Int64N(4), 99 + g.random.Int64N(9900)}
	}
	return o
}

func customerKey(customer int) []byte { return numbered("customer-", customers+customer) }

func numbered(prefix string, n int) []byte {
	return strconv.AppendInt(append(make([]byte, 0, 16), prefix...), int64(n), 10)
}
