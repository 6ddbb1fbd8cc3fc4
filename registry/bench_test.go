package registry

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirstream/weir/registry/internal/shop"
	"github.com/weirstream/weir/serde"
)

type lineItem struct {
	SKU      string `json:"sku" avro:"sku"`
	Quantity int64  `json:"quantity" avro:"quantity"`
	Cents    int64  `json:"cents" avro:"cents"`
}

type purchase struct {
	ID       string     `json:"id" avro:"id"`
	Customer string     `json:"customer" avro:"customer"`
	Country  string     `json:"country" avro:"country"`
	Status   string     `json:"status" avro:"status"`
	Email    string     `json:"email" avro:"email"`
	Placed   int64      `json:"placed" avro:"placed"`
	Total    int64      `json:"total" avro:"total"`
	Items    []lineItem `json:"items" avro:"items"`
}

var aPurchase = purchase{
	"0123456789abcdef0123456789abcdef", "customer-001234", "DE", "confirmed", "customer-001234@example.com", 1798234567890, 0,
	[]lineItem{{"SKU-0012345", 2, 1999}, {"SKU-0912345", 1, 499}, {"SKU-0412345", 4, 8999}},
}

func BenchmarkFormats(b *testing.B) {
	message := &shop.Order{Id: aPurchase.ID, Placed: &timestamppb.Timestamp{Seconds: 1798234567, Nanos: 890e6}}
	for _, item := range aPurchase.Items {
		message.Lines = append(message.Lines, &shop.Order_Line{Item: item.SKU, Price: &shop.Money{Currency: "EUR", Cents: item.Cents}})
	}
	schema, err := inferJSON(reflect.TypeFor[purchase]())
	require.NoError(b, err)
	benchmarkFormat(b, "avro", Avro[purchase](Open(nil)), "", aPurchase)
	benchmarkFormat(b, "protobuf", Protobuf[*shop.Order](Open(nil)), "\x02\x02", message)
	benchmarkFormat(b, "json", JSON[purchase](Open(nil)), "", aPurchase)
	benchmarkFormat(b, "json-explicit", JSON[purchase](Open(nil), Schema(schema)), "", aPurchase)
}

func benchmarkFormat[T any](b *testing.B, name string, s serde.Serde[T], messageIndex string, v T) {
	decode, r := offline(b, s), s.(*registered[T])
	r.encoder.Store(&encoder[T]{header: framed(messageIndex), format: r.format})
	data, err := s.Append(nil, v)
	require.NoError(b, err)
	b.Run(name+"/encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			data, err = s.Append(data[:0], v)
		}
		require.NoError(b, err)
	})
	b.Run(name+"/decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			err = decode(data)
		}
		require.NoError(b, err)
	})
}
