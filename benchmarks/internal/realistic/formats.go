package realistic

import (
	"bytes"
	"encoding/binary"
	"strconv"
)

// The encoders here share no code with the serdes under measurement. Generated text needs no escaping in JSON.

const (
	status      = "confirmed"
	emailDomain = "@example.com"
)

// A format is an encoding of the windowed aggregate's input and output.
type format struct {
	appendOrder func(dst []byte, o order) []byte
	revenue     func(value []byte) (orders, total int64, ok bool)
}

var (
	jsonFormat     = format{func(dst []byte, o order) []byte { return o.appendJSON(dst, 0) }, jsonRevenue}
	avroFormat     = format{appendAvroOrder, avroRevenue}
	protobufFormat = format{appendProtobufOrder, protobufRevenue}
)

// registryHeader is the schema registry's prefix for schema ID 1.
const registryHeader = "\x00\x00\x00\x00\x01"

func text[T string | []byte](dst []byte, before string, value T) []byte {
	return append(append(dst, before...), value...)
}

func number(dst []byte, before string, value int64) []byte {
	return strconv.AppendInt(append(dst, before...), value, 10)
}

func (o order) appendJSON(b []byte, total int64) []byte {
	b = text(b, `{"id":"`, o.id)
	b = text(b, `","customer":"`, o.customer)
	b = text(b, `","country":"`, o.country())
	b = text(b, `","status":"`+status+`","email":"`, o.customer)
	b = number(b, emailDomain+`","placed":`, o.placed)
	b = number(b, `,"total":`, total)
	before := `,"items":[{"sku":"`
	for _, it := range o.items {
		b = text(b, before, it.sku)
		b = number(b, `","quantity":`, it.quantity)
		b = number(b, `,"cents":`, it.cents)
		before = `},{"sku":"`
	}
	return append(b, "}]}"...)
}

func appendCustomerJSON(b []byte, customer int) []byte {
	b = number(b, `{"name":"Customer `, int64(customer))
	b = text(b, `","tier":"`, tiers[customer%len(tiers)])
	b = number(b, `","street":"Market Street `, int64(1+customer%311))
	b = text(b, `","city":"`, cities[customer%len(cities)])
	return append(number(b, `","since":`, 1_500_000_000_000+int64(customer)*1_234_567), '}')
}

func (g *generator) appendPaymentJSON(b []byte, o order, ms int64) []byte {
	b = text(b, `{"id":"`, g.id())
	b = text(b, `","order":"`, o.id)
	b = text(b, `","method":"`, methods[g.random.IntN(len(methods))])
	b = number(b, `","cents":`, o.total())
	return append(number(b, `,"paid":`, ms), '}')
}

func jsonRevenue(value []byte) (orders, total int64, ok bool) {
	value, hasPrefix := bytes.CutPrefix(value, []byte(`{"orders":`))
	value, hasSuffix := bytes.CutSuffix(value, []byte(`}`))
	first, second, _ := bytes.Cut(value, []byte(`,"total":`))
	orders, firstErr := strconv.ParseInt(string(first), 10, 64)
	total, secondErr := strconv.ParseInt(string(second), 10, 64)
	return orders, total, hasPrefix && hasSuffix && firstErr == nil && secondErr == nil
}

// strings returns the order's leading fields, which are all strings.
func (o order) strings() [5]string {
	return [5]string{string(o.id), string(o.customer), o.country(), status, string(o.customer) + emailDomain}
}

// appendAvroOrder relies on Avro's long being Go's signed varint.
func appendAvroOrder(b []byte, o order) []byte {
	b = append(b, registryHeader...)
	for _, s := range o.strings() {
		b = append(binary.AppendVarint(b, int64(len(s))), s...)
	}
	b = append(binary.AppendVarint(b, o.placed), 0) // the total is zero
	b = binary.AppendVarint(b, int64(len(o.items)))
	for _, it := range o.items {
		b = append(binary.AppendVarint(b, int64(len(it.sku))), it.sku...)
		b = binary.AppendVarint(binary.AppendVarint(b, it.quantity), it.cents)
	}
	return append(b, 0) // the end of the array
}

// cutRegistryHeader removes the prefix of a value with any schema ID.
func cutRegistryHeader(value []byte) ([]byte, bool) {
	if len(value) < len(registryHeader) || value[0] != 0 {
		return nil, false
	}
	return value[len(registryHeader):], true
}

func avroRevenue(value []byte) (orders, total int64, ok bool) {
	value, ok = cutRegistryHeader(value)
	orders, n := binary.Varint(value)
	total, m := binary.Varint(value[max(n, 0):])
	return orders, total, ok && n > 0 && m > 0 && n+m == len(value)
}

func protobufBytes[T string | []byte](b []byte, field int, value T) []byte {
	const lengthDelimited = 2
	return append(binary.AppendUvarint(append(b, byte(field<<3|lengthDelimited)), uint64(len(value))), value...)
}

func protobufNumber(b []byte, field int, value int64) []byte {
	return binary.AppendUvarint(append(b, byte(field<<3)), uint64(value))
}

func appendProtobufOrder(b []byte, o order) []byte {
	b = append(b, registryHeader+"\x00"...) // the first message of the file
	for i, s := range o.strings() {
		b = protobufBytes(b, i+1, s)
	}
	b = protobufNumber(b, 6, o.placed)
	var scratch [32]byte
	for _, it := range o.items {
		b = protobufBytes(b, 8, protobufNumber(protobufNumber(protobufBytes(scratch[:0], 1, it.sku), 2, it.quantity), 3, it.cents))
	}
	return b
}

func protobufRevenue(value []byte) (orders, total int64, ok bool) {
	value, _ = cutRegistryHeader(value)
	value, hasFirst := bytes.CutPrefix(value, []byte{2, 4, 1 << 3}) // the third message of the file, then field 1
	first, n := binary.Uvarint(value)
	value, hasSecond := bytes.CutPrefix(value[max(n, 0):], []byte{2 << 3})
	second, m := binary.Uvarint(value)
	return int64(first), int64(second), hasFirst && hasSecond && m > 0 && m == len(value)
}
