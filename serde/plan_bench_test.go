package serde_test

import (
	"testing"

	"github.com/weirstream/weir/serde"
)

// BenchmarkPlans compares each serde with the same serde when it uses only its library.
func BenchmarkPlans(b *testing.B) {
	comparePlans(b, "purchase", aPurchase)
	comparePlans(b, "transfer", aTransfer)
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
