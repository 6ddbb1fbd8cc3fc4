package nexmark

import (
	"encoding/binary"
	"errors"
)

// A Person is a registered seller or bidder. All times in this package are Unix milliseconds.
type Person struct {
	ID    int64  `json:"id"`
	Time  int64  `json:"date_time"`
	Name  string `json:"name"`
	Email string `json:"email"`
	City  string `json:"city"`
	State string `json:"state"`
}

// An Auction is the Nexmark event that puts an item up for sale. Its Time and Expires fields are the start and end of bidding.
type Auction struct {
	ID          int64  `json:"id"`
	Seller      int64  `json:"seller"`
	Category    int64  `json:"category"`
	Initial     int64  `json:"initial_bid"`
	Reserve     int64  `json:"reserve"`
	Time        int64  `json:"date_time"`
	Expires     int64  `json:"expires"`
	Item        string `json:"item"`
	Description string `json:"description"`
}

// A Bid is the Nexmark event in which a person offers a price for an auctioned item.
type Bid struct {
	Auction int64  `json:"auction"`
	Bidder  int64  `json:"bidder"`
	Price   int64  `json:"price"`
	Time    int64  `json:"date_time"`
	Extra   string `json:"extra"`
}

// Records are encoded as 8-byte big-endian integers followed by strings with 2-byte length prefixes. This format is
// cheap in any language, so the benchmark compares engines rather than serialization libraries.

// PersonSerde serializes a [Person] in binary: the integer fields as big-endian int64 values, then the strings, each
// with a 2-byte length prefix.
type PersonSerde struct{}

// AuctionSerde serializes an [Auction] in binary: the integer fields as big-endian int64 values, then the strings, each
// with a 2-byte length prefix.
type AuctionSerde struct{}

// BidSerde serializes a [Bid] in binary: the integer fields as big-endian int64 values, then the Extra string with a
// 2-byte length prefix.
type BidSerde struct{}

// Append implements serde.Serde.
func (PersonSerde) Append(dst []byte, p Person) ([]byte, error) {
	return appendTexts(appendNumbers(dst, p.ID, p.Time), p.Name, p.Email, p.City, p.State), nil
}

// Decode implements serde.Serde.
func (PersonSerde) Decode(src []byte) (p Person, err error) {
	r := reader{rest: src}
	p.ID, p.Time = r.number(), r.number()
	p.Name, p.Email, p.City, p.State = r.text(), r.text(), r.text(), r.text()
	return p, r.end()
}

// Append implements serde.Serde.
func (AuctionSerde) Append(dst []byte, a Auction) ([]byte, error) {
	dst = appendNumbers(dst, a.ID, a.Seller, a.Category, a.Initial, a.Reserve, a.Time, a.Expires)
	return appendTexts(dst, a.Item, a.Description), nil
}

// Decode implements serde.Serde.
func (AuctionSerde) Decode(src []byte) (a Auction, err error) {
	r := reader{rest: src}
	a = r.auction()
	return a, r.end()
}

func (r *reader) auction() (a Auction) {
	a.ID, a.Seller, a.Category, a.Initial = r.number(), r.number(), r.number(), r.number()
	a.Reserve, a.Time, a.Expires = r.number(), r.number(), r.number()
	a.Item, a.Description = r.text(), r.text()
	return a
}

// Append implements serde.Serde.
func (BidSerde) Append(dst []byte, b Bid) ([]byte, error) {
	return appendTexts(appendNumbers(dst, b.Auction, b.Bidder, b.Price, b.Time), b.Extra), nil
}

// Decode implements serde.Serde.
func (BidSerde) Decode(src []byte) (b Bid, err error) {
	r := reader{rest: src}
	b.Auction, b.Bidder, b.Price, b.Time = r.number(), r.number(), r.number(), r.number()
	b.Extra = r.text()
	return b, r.end()
}

func appendNumbers(dst []byte, ns ...int64) []byte {
	for _, n := range ns {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

func appendTexts(dst []byte, ts ...string) []byte {
	for _, t := range ts {
		dst = append(binary.BigEndian.AppendUint16(dst, uint16(len(t))), t...)
	}
	return dst
}

var errLength = errors.New("nexmark: cannot decode record: the data is truncated or has trailing bytes")

// A reader decodes the fields of a record. After a short read, it returns zero values.
type reader struct {
	rest  []byte
	short bool
}

func (r *reader) take(n int) []byte {
	if r.short = r.short || len(r.rest) < n; r.short {
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *reader) number() int64 {
	if b := r.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

func (r *reader) text() string {
	if b := r.take(2); b != nil {
		return string(r.take(int(binary.BigEndian.Uint16(b))))
	}
	return ""
}

func (r *reader) end() error {
	if r.short || len(r.rest) > 0 {
		return errLength
	}
	return nil
}
