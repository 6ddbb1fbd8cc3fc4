package client

import "github.com/twmb/franz-go/pkg/kgo"

// A holding keeps what an interval writes until it is flushed, or until its partitions have been added. The brokers' transaction
// begins with the first record that reaches them: so none is open while users' functions run, however long that takes.
type holding struct {
	on      bool
	records []heldRecord
}

type heldRecord struct {
	record  *kgo.Record
	promise func(*kgo.Record, error)
}

// Hold says whether what is written from now on is held back until Flush. It is
// called between two intervals.
func (c *Client) Hold(on bool) { c.out.hold.on = on }

// produce sends a record, or holds it back.
func (o *output) produce(r *kgo.Record, promise func(*kgo.Record, error)) {
	if o.hold.on || o.adding.busy() {
		o.hold.records = append(o.hold.records, heldRecord{r, promise})
		return
	}
	o.release()
	o.c.kgo.Produce(o.c.cfg.Context, r, promise)
}

// release sends what was held back.
func (o *output) release() {
	if len(o.hold.records) == 0 {
		return
	}
	for _, r := range o.hold.records {
		o.c.kgo.Produce(o.c.cfg.Context, r.record, r.promise)
	}
	o.hold.drop()
}

func (h *holding) drop() {
	clear(h.records)
	h.records = h.records[:0]
}
