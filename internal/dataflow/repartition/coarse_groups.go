package repartition

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// Coarsen returns a copy of entries in which most writers report the same, so that a progress record takes about one bit for each.
//
// A watermark and an order time are lower bounds, so lowering them is safe. It does not delay a reader either, which acts on their
// minimums: among the writers with equal flags, those stay the same. The writers that have the minimums keep their entries, so that tools
// name the right one. So does the highest idle writer, whose watermark counts while all are idle.
func Coarsen(entries []Progress) []Progress {
	type class struct {
		flags    byte
		hasEnded bool
	}
	coarse, classes := slices.Clone(entries), map[class][]*Progress{}
	for i, p := range coarse {
		c := class{p.flags(), p.Watermark == eventtime.Infinite}
		classes[c] = append(classes[c], &coarse[i])
	}
	for _, members := range classes {
		equalize(withoutExtremes(members))
	}
	return coarse
}

func withoutExtremes(members []*Progress) []*Progress {
	byWatermark := func(a, b *Progress) int { return cmp.Compare(a.Watermark, b.Watermark) }
	byOrder := func(a, b *Progress) int { return cmp.Or(cmp.Compare(a.Order, b.Order), byWatermark(a, b)) }
	lowest, slowest, highest := slices.MinFunc(members, byWatermark), slices.MinFunc(members, byOrder), slices.MaxFunc(members, byWatermark)
	return slices.DeleteFunc(members, func(p *Progress) bool { return p == lowest || p == slowest || p == highest && p.Idle })
}

func equalize(members []*Progress) {
	w, order, final := eventtime.Infinite, eventtime.Infinite, eventtime.None
	for _, p := range members {
		w, order, final = min(w, p.Watermark), min(order, p.Order), max(final, p.Final)
	}
	for _, p := range members {
		p.Watermark, p.Order, p.Final = w, order, final
	}
}
