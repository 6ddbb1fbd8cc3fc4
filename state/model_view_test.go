package state

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/RaduBerinde/btreemap"
)

// ask makes the store's view one that was asked, or, now and then, one that was not for long.
func (h *harness) ask() {
	v := &h.part.view
	switch h.r.IntN(30) {
	case 0:
		v.asked.Store(1)
	case 1, 2:
		v.asked.Store(math.MaxInt64 / 2_000_000)
	}
}

// checkView compares what others see with the committed model, whatever the open transaction has done.
func (h *harness) checkView() error {
	want := h.s.expected()
	if s, ok := h.s.(*expiringSubject); ok {
		maps.DeleteFunc(want, func(k, _ string) bool { return s.saved[k].time+modelTTL <= h.part.view.watermark })
	}
	before := h.part.view.asked.Load()
	defer h.part.view.asked.Store(before)
	l, err := h.part.view.look(context.Background())
	if errors.Is(err, ErrUnseen) {
		h.seen["unseen"]++
		return nil
	}
	if err != nil {
		return err
	}
	h.seen["seen"]++
	var keys, rows []string
	for ok, err := l.seek(""); ok || err != nil; ok, err = l.next() {
		if err != nil {
			return errors.Join(err, l.close())
		}
		row, err := h.describe(l.key, l.row)
		if err != nil {
			return errors.Join(err, l.close())
		}
		keys, rows = append(keys, l.key), append(rows, row)
	}
	if err := errors.Join(sameRows(keys, rows, want), l.close()); err != nil {
		return fmt.Errorf("others see: %w", err)
	}
	return h.checkBytes()
}

// checkBytes counts anew what the view's rows take.
func (h *harness) checkBytes() error {
	v, n := &h.part.view, int64(0)
	for k, row := range v.rows.Ascend(btreemap.Min[string](), btreemap.Max[string]()) {
		n += viewRowSize + int64(len(k)+len(row))
	}
	if n != v.bytes {
		return fmt.Errorf("the view says it takes %d bytes; counted anew it is %d", v.bytes, n)
	}
	if h.clean && v.rows.Len() > h.s.core().Unwritten()-len(h.s.core().doomed) {
		return fmt.Errorf("the view keeps %d rows, and %d wait", v.rows.Len(), h.s.core().Unwritten()-len(h.s.core().doomed))
	}
	return nil
}
