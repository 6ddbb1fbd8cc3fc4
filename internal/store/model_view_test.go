package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/RaduBerinde/btreemap"
)

// randomizeLastQuery occasionally marks the view as recently queried or as idle.
func (h *harness) randomizeLastQuery() {
	v := &h.part.view
	switch h.r.IntN(30) {
	case 0:
		v.lastQuery.Store(1)
	case 1, 2:
		v.lastQuery.Store(math.MaxInt64 / 2_000_000)
	}
}

// checkView checks that queries see exactly the committed model, regardless of uncommitted changes.
func (h *harness) checkView() error {
	want := h.s.expected()
	if s, ok := h.s.(*expiringSubject); ok {
		maps.DeleteFunc(want, func(k, _ string) bool { return s.saved[k].time+modelTTL <= h.part.view.watermark })
	}
	before := h.part.view.lastQuery.Load()
	defer h.part.view.lastQuery.Store(before)
	it, err := h.part.view.newIterator(context.Background())
	if errors.Is(err, ErrUnseen) {
		h.seen["unseen"]++
		return nil
	}
	if err != nil {
		return err
	}
	h.seen["seen"]++
	var keys, rows []string
	for ok, err := it.seek(""); ok || err != nil; ok, err = it.next() {
		if err != nil {
			return errors.Join(err, it.close())
		}
		row, err := h.describe(it.key, it.row)
		if err != nil {
			return errors.Join(err, it.close())
		}
		keys, rows = append(keys, it.key), append(rows, row)
	}
	if err := errors.Join(sameRows(keys, rows, want), it.close()); err != nil {
		return fmt.Errorf("query result: %w", err)
	}
	return h.checkBytes()
}

// checkBytes verifies the view's memory accounting.
func (h *harness) checkBytes() error {
	v, n := &h.part.view, int64(0)
	for k, row := range v.rows.Ascend(btreemap.Min[string](), btreemap.Max[string]()) {
		n += viewRowSize + int64(len(k)+len(row))
	}
	if n != v.bytes {
		return fmt.Errorf("view reports %d bytes, recount gives %d", v.bytes, n)
	}
	if h.clean && v.rows.Len() > h.s.core().Unwritten()-len(h.s.core().wb.closedKeys) {
		return fmt.Errorf("view holds %d rows, but only %d are unwritten", v.rows.Len(), h.s.core().Unwritten()-len(h.s.core().wb.closedKeys))
	}
	return nil
}
