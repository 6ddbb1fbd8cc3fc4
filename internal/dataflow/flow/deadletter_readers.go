package flow

import "slices"

// A redriven record arrives after the later records of its key. That is harmless for a sink of events, but a table, a compacted topic or
// an upsert would keep the old row. streamrun searches the record's topic for later ones, and the task that reads the record applies the
// finding wherever the record leaves it. Other tasks know neither the finding nor the user's consent.

// A Reader is a store or sink, in any task, that gets a redriven record as the old record that it is.
type Reader struct {
	Name string `json:"name"` // for messages, such as "topic balances"
	// Rekeyed says that records of other keys or topics can write the same row, so a search for the key proves nothing.
	Rekeyed bool `json:"rekeyed,omitempty"`

	Exact    bool   `json:"-"` // each later record of the key replaces the same row
	IsTable  bool   `json:"-"`
	Upserts  bool   `json:"-"` // it is a database sink that keeps the latest row of each key
	Topic    string `json:"-"` // of a sink
	IsRouted bool   `json:"-"` // a function chooses the topic
}

// rowReaders returns the readers that keep only the latest row of each key.
func (c *Context) rowReaders(readers []Reader) (rows []Reader) {
	for _, r := range readers {
		keepsRows := r.IsTable || r.Upserts
		if r.Topic != "" {
			t, err := c.Env.Out.Topic(r.Topic)
			if err != nil {
				c.Fail(err)
				return nil
			}
			keepsRows = t.Keyed
		}
		if keepsRows {
			rows = append(rows, r)
		}
	}
	return rows
}

// leastCertain returns the reader about which a search for later records proves the least. rows must not be empty.
func leastCertain(rows []Reader) Reader {
	if i := slices.IndexFunc(rows, func(r Reader) bool { return r.Rekeyed }); i >= 0 {
		return rows[i]
	}
	return rows[max(slices.IndexFunc(rows, func(r Reader) bool { return !r.Exact }), 0)]
}

// noteReaders tells streamrun what a later record of the key means for the readers that lack a failed record.
func (c *Context) noteReaders(d *Delivery, readers []Reader) {
	rows := c.rowReaders(readers)
	if len(rows) == 0 || d.Tables == OnlyTables {
		return
	}
	switch reader := leastCertain(rows); {
	case len(rows) < len(readers):
		d.Tables = SomeTables
	case reader.Exact:
		d.Tables, d.Event = OnlyTables, false
	default:
		d.Tables, d.Reader = SomeTables, &reader
	}
}

// MayWrite reports whether the current record may enter a sink or a repartition topic. If it is redriven and may replace a later row
// there or downstream, it is dropped or returned instead, while the other branches of its route still get it.
func (c *Context) MayWrite(node int32, to *Topic) bool {
	return (c.Source != nil && len(c.Source.Headers) < 2) || c.mayWrite(node, to)
}

func (c *Context) mayWrite(node int32, to *Topic) bool {
	route := c.findRoute()
	if route == nil {
		return true
	}
	readers := route.Readers[int(node)]
	if len(readers) == 1 && readers[0].IsRouted {
		reader := readers[0]
		reader.Name, reader.Topic = "topic "+to.Name, to.Name
		readers = []Reader{reader}
	}
	return c.admitsRow(node, route, readers)
}

// admitsRow applies the finding of streamrun to the readers of a node.
func (c *Context) admitsRow(node int32, route *Route, readers []Reader) bool {
	rows, f := c.rowReaders(readers), route.Site
	if f.Row == "" { // without a finding, a table compares times
		rows = slices.DeleteFunc(rows, func(r Reader) bool { return r.IsTable })
	}
	if len(rows) == 0 {
		return c.Err == nil
	}
	switch reader := leastCertain(rows); {
	case f.Row == LatestRow && !reader.Rekeyed:
		return true
	case f.Row == SupersededRow && reader.Exact && len(rows) == len(readers):
		c.Drop(node, Older)
	case f.accepts(MayBeOutdated):
		return true
	default:
		c.Discard(node, Older, &Loss{doubt: "it " + mayReplace + " row in " + reader.Name})
	}
	return false
}

// An UpsertError is the rejection of a record by a database sink that keeps the latest row of each key.
type UpsertError struct{ Err error }

func (e UpsertError) Error() string { return e.Err.Error() }
func (e UpsertError) Unwrap() error { return e.Err }
