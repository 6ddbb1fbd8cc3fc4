package keyorder

import "slices"

// A Batch keeps the smallest of the items added to it, so that repeated scans can sort any number of items in bounded memory.
// It holds up to twice its limits while items are added. Equal items keep their order.
type Batch struct {
	Compare  func(a, b Key) int
	MaxItems int
	MaxBytes int // the item that crosses this limit is still kept

	items  []Item
	bytes  int
	cutoff *Key // the smallest key that was dropped
}

// An Item is an element of a Batch.
type Item struct {
	Key   Key
	Value any
	Bytes int
}

// Add adds an item, unless its key is too large to be among the smallest.
func (b *Batch) Add(item Item) {
	if b.cutoff != nil && b.Compare(item.Key, *b.cutoff) >= 0 {
		return
	}
	b.items, b.bytes = append(b.items, item), b.bytes+item.Bytes
	if len(b.items) >= 2*b.MaxItems || b.bytes >= 2*b.MaxBytes {
		b.trim()
	}
}

// Bytes returns the size of the items that the batch holds now.
func (b *Batch) Bytes() int { return b.bytes }

// Sorted returns the items kept, and whether greater ones were dropped.
func (b *Batch) Sorted() (items []Item, more bool) {
	b.trim()
	return b.items, b.cutoff != nil
}

func (b *Batch) trim() {
	slices.SortStableFunc(b.items, func(x, y Item) int { return b.Compare(x.Key, y.Key) })
	n := 0
	for b.bytes = 0; n < min(len(b.items), b.MaxItems) && b.bytes < b.MaxBytes; n++ {
		b.bytes += b.items[n].Bytes
	}
	if n < len(b.items) {
		b.cutoff = new(b.items[n].Key)
		b.items = slices.Delete(b.items, n, len(b.items))
	}
}
