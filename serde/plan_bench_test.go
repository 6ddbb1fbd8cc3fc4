package serde_test

import (
	jsonv2 "encoding/json/v2"
	"testing"

	"github.com/weirstream/weir/serde"
)

// BenchmarkPlans compares each serde with the same serde when it uses only its library.
func BenchmarkPlans(b *testing.B) {
	comparePlans(b, "purchase", aPurchase)
	comparePlans(b, "transfer", aTransfer)
	encode(b, "purchase/json/encode/v2", jsonV2[purchase]{}, aPurchase)
	decode(b, "purchase/json/decode/v2", jsonV2[purchase]{}, aPurchase)
}

func comparePlans[T any](b *testing.B, name string, v T) {
	compare := func(name string, library, plan serde.Serde[T]) {
		encode(b, name+"/encode/library", library, v)
		encode(b, name+"/encode/plan", plan, v)
		decode(b, name+"/decode/library", library, v)
		decode(b, name+"/decode/plan", plan, v)
	}
	compare(name+"/json", serde.WithoutPlan(serde.JSON[T]()), serde.JSON[T]())
	compare(name+"/default", serde.Lossless(serde.WithoutPlan(serde.MsgPack[T]())), serde.Lossless(serde.MsgPack[T]()))
}

// jsonV2 is encoding/json/v2 with its own defaults, the fastest alternative in the standard library.
type jsonV2[T any] struct{}

func (jsonV2[T]) Append(dst []byte, v T) ([]byte, error) {
	b, err := jsonv2.Marshal(&v)
	return append(dst, b...), err
}

func (jsonV2[T]) Decode(src []byte) (v T, err error) {
	err = jsonv2.Unmarshal(src, &v)
	return v, err
}
