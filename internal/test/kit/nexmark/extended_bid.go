package nexmark

import (
	"math/rand/v2"
	"strconv"
)

// An Offer is a [Bid] with two extra fields that some Nexmark queries need: the referring channel, such as "Google",
// and the URL of the item's page.
type Offer struct {
	Bid
	Channel string `json:"channel"`
	URL     string `json:"url"`
}

// channels is the number of channels besides the popular ones, which carry half of the bids.
const channels = 10_000

var popular = []string{"Google", "Facebook", "Baidu", "Apple"}

// OfferOf returns b extended with a pseudorandom referring channel and page URL. The same bid always yields the same
// result.
func OfferOf(b Bid) Offer {
	r := rand.New(rand.NewPCG(uint64(b.Time), uint64(b.Price)<<32|uint64(uint32(b.Bidder))))
	if r.IntN(2) == 0 {
		n := r.IntN(len(popular))
		return Offer{Bid: b, Channel: popular[n], URL: page(channels + n)}
	}
	n := r.IntN(channels)
	o := Offer{Bid: b, Channel: "channel-" + strconv.Itoa(n), URL: page(n)}
	if n%10 > 0 { // one channel in ten has no channel_id
		o.URL += "&channel_id=" + strconv.Itoa(n*7919)
	}
	return o
}

// page returns the URL of the nth channel.
func page(n int) string {
	const letters, directories = 5, 3
	r := rand.New(rand.NewPCG(uint64(n), 0))
	url := []byte("https://auctions.example/")
	for range directories {
		for range letters {
			url = append(url, 'a'+byte(r.IntN(26)))
		}
		url = append(url, '/')
	}
	return string(url) + "item.htm?query=1"
}

// OfferSerde serializes an [Offer] as its bid in [BidSerde] format, followed by Channel and URL as length-prefixed
// strings.
type OfferSerde struct{}

// Append implements serde.Serde.
func (OfferSerde) Append(dst []byte, o Offer) ([]byte, error) { return appendOffer(dst, o), nil }

// Decode implements serde.Serde.
func (OfferSerde) Decode(src []byte) (o Offer, err error) {
	r := reader{rest: src}
	o = r.offer()
	return o, r.end()
}

func appendOffer(dst []byte, o Offer) []byte {
	return appendTexts(appendNumbers(dst, o.Auction, o.Bidder, o.Price, o.Time), o.Extra, o.Channel, o.URL)
}

func (r *reader) offer() (o Offer) {
	o.Auction, o.Bidder, o.Price, o.Time = r.number(), r.number(), r.number(), r.number()
	o.Extra, o.Channel, o.URL = r.text(), r.text(), r.text()
	return o
}

// A Sale is a join result that pairs an auction with one of the bids placed on that auction.
type Sale struct {
	Auction Auction
	Offer   Offer
}

// SaleSerde serializes a [Sale] by concatenating the [AuctionSerde] and [OfferSerde] encodings of its two fields.
type SaleSerde struct{}

// Append implements serde.Serde.
func (SaleSerde) Append(dst []byte, s Sale) ([]byte, error) {
	dst, err := AuctionSerde{}.Append(dst, s.Auction)
	return appendOffer(dst, s.Offer), err
}

// Decode implements serde.Serde.
func (SaleSerde) Decode(src []byte) (s Sale, err error) {
	r := reader{rest: src}
	s.Auction, s.Offer = r.auction(), r.offer()
	return s, r.end()
}

// SideRows is the number of rows in the side input, the lookup table of query 13.
const SideRows = 10_000

// SideRow returns the value for key in the static lookup table that Nexmark query 13 joins bids with. The value is
// computed from the key alone.
func SideRow(key int64) string { return "side " + strconv.FormatInt(key*key, 10) }
