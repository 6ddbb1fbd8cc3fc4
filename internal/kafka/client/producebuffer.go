package client

import "github.com/twmb/franz-go/pkg/kgo"

// produceBuffer holds records until Flush, or until their partitions have been added to the transaction. A transaction
// starts when its first record reaches a broker, so buffering keeps slow user functions from timing it out.
type produceBuffer struct {
	on      bool // see Hold
	batched bool // see Batch
	records []heldRecord
}

type heldRecord struct {
	record  *kgo.Record
	promise func(*kgo.Record, error)
}

// Hold sets whether produced records are buffered until Flush. It must be called between commit intervals.
func (c *Client) Hold(on bool) { c.out.hold.on = on }

// Batch sets whether produced records are buffered until Flush, to send one request per broker. Unlike with Hold, the transaction may
// start earlier. It must be called between commit intervals.
func (c *Client) Batch(on bool) { c.out.hold.batched = on }

// produce sends or buffers a record.
func (o *output) produce(r *kgo.Record, promise func(*kgo.Record, error)) {
	if o.records.full { // too much to buffer; franz-go blocks when its own buffer is full
		o.adder.wait(o.c.cfg.Context)
	}
	if o.hold.on || o.hold.batched && !o.records.full || o.adder.busy() {
		o.hold.records = append(o.hold.records, heldRecord{r, promise})
		return
	}
	o.release()
	o.c.kgo.Produce(o.c.cfg.Context, r, promise)
}

// release sends the buffered records.
func (o *output) release() {
	if len(o.hold.records) == 0 {
		return
	}
	for _, r := range o.hold.records {
		o.c.kgo.Produce(o.c.cfg.Context, r.record, r.promise)
	}
	o.hold.drop()
}

func (h *produceBuffer) drop() {
	clear(h.records)
	h.records = h.records[:0]
}
