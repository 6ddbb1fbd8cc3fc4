package deepcopy_test

import (
	"testing"

	"github.com/weirstream/weir/internal/data/deepcopy"
)

func BenchmarkStructWithSlice(b *testing.B) {
	type item struct {
		SKU             string
		Quantity, Cents int64
	}
	type order struct {
		ID, Customer, Country, Status, Email string
		Placed, Total                        int64
		Items                                []item
	}
	v, copyOrder := order{ID: "o-1", Items: make([]item, 3)}, deepcopy.For[order]()
	b.ReportAllocs()
	for b.Loop() {
		copyOrder.Of(v)
	}
}
