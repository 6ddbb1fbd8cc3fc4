package nexmark

import (
	"cmp"
	"math"
	"math/rand/v2"
	"strconv"
)

// Every 50 events consist of 1 person, 3 auctions and 46 bids. The skew follows the standard generator: half of the
// bids go to one hot auction among the last 100, three quarters come from one hot bidder among the last 1,000 persons,
// and three quarters of the auctions belong to one hot seller.
const (
	round    = 50
	persons  = 1
	auctions = 3

	inFlight = 100  // recent auctions that receive bids
	active   = 1000 // recent persons who bid or sell
	hotEvery = 100  // one in this many IDs is hot
	settled  = 10   // newest auctions that get no bids yet, so that bids are later than their auction

	firstPerson  = 1000
	firstAuction = 1000
	categories   = 5
	// FirstCategory is the lowest category ID.
	FirstCategory = 10

	// Rate is the default number of events per second of event time.
	Rate = 10_000
)

var (
	states  = []string{"AZ", "CA", "ID", "OR", "WA", "WY"}
	cities  = []string{"Phoenix", "Los Angeles", "San Francisco", "Boise", "Portland", "Bend", "Redmond", "Seattle", "Kent", "Cheyenne"}
	firsts  = []string{"Peter", "Paul", "Luke", "John", "Saul", "Vicky", "Kate", "Julie", "Sarah", "Deiter", "Walter"}
	lasts   = []string{"Shultz", "Abrams", "Spencer", "White", "Bartels", "Walton", "Smith", "Jones", "Noris"}
	fill    = "abcdefghijklmnopqrstuvwxyz ABCDEFGHIJKLMNOPQRSTUVWXYZ 0123456789 "
	padding = func() (s string) {
		for len(s) < 1024 {
			s += fill
		}
		return s
	}()
)

// Events configures the Nexmark event generator: the event count, start time and rate. Equal configurations generate
// identical events. Call [Events.Each] to generate them.
type Events struct {
	N      int   // events, bids included
	Base   int64 // Unix ms of the first event
	Rate   int   // per second; 0 for Rate
	NoBids bool  // leaves the bids out
}

// Visitor holds the callbacks that receive events in timestamp order.
type Visitor struct {
	Person  func(Person) error
	Auction func(Auction) error
	Bid     func(Bid) error
}

// End returns the exclusive upper bound of the generated events' timestamps, in Unix milliseconds.
func (e Events) End() int64 { return e.at(e.N-1) + 1 }

func (e Events) at(i int) int64 { return e.Base + int64(i)*1000/e.rate() }

func (e Events) rate() int64 { return int64(cmp.Or(e.Rate, Rate)) }

// Each generates the events and passes them to v. It stops at the first error.
func (e Events) Each(v Visitor) error {
	g := generator{r: rand.New(rand.NewPCG(uint64(e.N), 50)), rate: e.rate()}
	for i := range e.N {
		var err error
		switch at := i % round; {
		case at < persons:
			err = v.Person(g.person(e.at(i)))
		case at < persons+auctions:
			err = v.Auction(g.auction(e.at(i)))
		case !e.NoBids && g.auctions > settled:
			err = v.Bid(g.bid(e.at(i)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// A generator creates events and counts the persons and auctions created so far.
type generator struct {
	r                 *rand.Rand
	persons, auctions int64
	rate              int64
}

func (g *generator) person(ms int64) Person {
	name := pick(g.r, firsts) + " " + pick(g.r, lasts)
	id := firstPerson + g.persons
	g.persons++
	return Person{
		ID: id, Time: ms, Name: name, City: pick(g.r, cities), State: pick(g.r, states),
		Email: strconv.FormatInt(id, 36) + "@" + g.filler(100) + ".example",
	}
}

func (g *generator) auction(ms int64) Auction {
	seller := g.pickPerson()
	initial := g.price()
	id := firstAuction + g.auctions
	g.auctions++
	lifetime := inFlight * round * 1000 / (auctions * g.rate) // ms needed to create inFlight auctions
	return Auction{
		ID: id, Seller: seller, Category: FirstCategory + g.r.Int64N(categories), Initial: initial, Reserve: initial + g.price(),
		Time: ms, Expires: ms + 1 + g.r.Int64N(4*lifetime), Item: g.filler(20), Description: g.filler(350),
	}
}

func (g *generator) bid(ms int64) Bid {
	newest := g.auctions - settled
	auction := newest / hotEvery * hotEvery
	if g.r.IntN(2) == 0 {
		auction = newest - g.r.Int64N(min(newest, inFlight))
	}
	return Bid{
		Auction: firstAuction + auction, Bidder: g.pickPerson(), Price: g.price(), Time: ms, Extra: g.filler(50),
	}
}

// pickPerson returns the ID of a registered person, which is the hot one 75% of the time.
func (g *generator) pickPerson() int64 {
	newest := g.persons - 1
	if g.r.IntN(4) > 0 {
		return firstPerson + newest/hotEvery*hotEvery
	}
	return firstPerson + newest - g.r.Int64N(min(newest+1, active))
}

// price returns a log-uniform price between $1 and $1 million, in cents.
func (g *generator) price() int64 { return int64(math.Pow(10, g.r.Float64()*6) * 100) }

// filler returns a string of about n bytes.
func (g *generator) filler(n int) string {
	from := g.r.IntN(len(fill))
	return padding[from : from+n*3/4+g.r.IntN(n/2)]
}

func pick(r *rand.Rand, from []string) string { return from[r.IntN(len(from))] }
