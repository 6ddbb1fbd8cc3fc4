package flow

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
)

// A History lists the restores and backfills that have led to the state of an application, oldest first. Each begins an epoch, and a dead
// letter names the epoch in which it was written. From that, a task can tell whether the failed record has been processed again since.
// The inventory stores it, and so does every savepoint. Without NewHistory, the first epoch has the empty ID and no entry.
type History []Epoch

// NewHistory returns the history of an application that has no offsets. It continues no epoch, because dead letters outlive a reset.
func NewHistory(id string, nowMs int64) History {
	return History{{ID: id, Previous: "none", BeganMs: nowMs}}
}

// An Epoch begins with the first start, a restore or a backfill.
type Epoch struct {
	ID       string `json:"id"`
	Previous string `json:"previous,omitempty"` // the epoch whose state it continues
	BeganMs  int64  `json:"began_ms"`           // for consent, and for dead letters that name no epoch
	ForkOf   string `json:"fork_of,omitempty"`  // the application of the savepoint, if that is another one

	Abandoned []string `json:"abandoned,omitempty"` // the epochs whose state the restore has discarded
	Compacted []string `json:"compacted,omitempty"` // the sources in which a redriven record may have replaced its original
	Rewind    *Rewind  `json:"rewind,omitempty"`    // nil if all of Previous was kept
	Filled    *Filled  `json:"filled,omitempty"`
}

// A Rewind says which records of the previous epoch are processed again. The maps hold offsets by topic and partition, with 0 for the rest.
type Rewind struct {
	From map[string][]int64 `json:"from,omitempty"`
	// Unsure ends the range after From of which the savepoint includes some records, because an ordered topic is not read by offset.
	Unsure map[string][]int64 `json:"unsure,omitempty"`
}

// Filled says which stores and sinks a backfill has given all earlier records to, except those that failed in it.
type Filled struct {
	Names  []string        `json:"names"`
	Copied []string        `json:"copied,omitempty"` // tables that it took as they were
	Failed []FailedRecords `json:"failed,omitempty"`
}

// FailedRecords lists the records of a topic that failed at one operator in a backfill.
type FailedRecords struct {
	Topic   string      `json:"topic"`
	Site    FailureSite `json:"site"`
	Records []string    `json:"records,omitempty"` // see Failure.RecordID
	Partial bool        `json:"partial,omitempty"` // a record that is not listed may have failed too
}

// RecordID identifies a failure at one operator, in the application and in a side run. Their offsets differ in an internal topic.
func (f *Failure) RecordID(partition int32, internal bool) (record, output string) {
	if f.Part|f.Via|f.Pair != 0 {
		output = fmt.Sprintf("%x.%x.%x", f.Part, f.Via, f.Pair)
	}
	if internal {
		return fmt.Sprintf("%x/", f.Digest), output
	}
	return fmt.Sprintf("%d:%d/", partition, f.Offset), output
}

// Limits of a History, which shares one Kafka record with the rest of the inventory.
const (
	maxHistoryBytes = 64 << 10
	maxAbandoned    = 64
)

// Current returns the ID of the last epoch.
func (h History) Current() string {
	if len(h) == 0 {
		return ""
	}
	return h[len(h)-1].ID
}

// With returns h with a further epoch, and without the oldest ones if it is too large. replaced is the history that the application had.
func (h History) With(next Epoch, replaced History) History {
	next.Previous = h.Current()
	for _, e := range replaced {
		next.Abandoned = slices.Concat(next.Abandoned, e.Abandoned, []string{e.ID})
	}
	next.Abandoned = slices.DeleteFunc(next.Abandoned, func(id string) bool {
		_, kept := h.after(id)
		return kept || h.abandoning(id) != nil
	})
	next.Abandoned = next.Abandoned[max(len(next.Abandoned)-maxAbandoned, 0):]
	for h = append(slices.Clip(h), next); len(h) > 1; h = h[1:] {
		if text, _ := json.Marshal(h); len(text) <= maxHistoryBytes { // plain data cannot fail
			break
		}
	}
	return h
}

// after returns the epochs that follow id, if that is in the history.
func (h History) after(id string) (later History, found bool) {
	if i := slices.IndexFunc(h, func(e Epoch) bool { return e.Previous == id }); i >= 0 {
		return h[i:], true
	}
	return nil, id == h.Current()
}

// abandoning returns the epoch that has discarded the state of id, or nil.
func (h History) abandoning(id string) *Epoch {
	if i := slices.IndexFunc(h, func(e Epoch) bool { return slices.Contains(e.Abandoned, id) }); i >= 0 {
		return &h[i]
	}
	return nil
}

// applyHistory restricts the route of the current record to what restores and backfills have left to do.
func (c *Context) applyHistory(r *Route) {
	if r.Site.Result == nil && r.Site.Digest != Digest(c.Source.Key, c.Source.Value) {
		r.Site.Edited = true
	}
	ofRoute, inSideRun := r.Doubt, c.Env.Backfill != nil
	r.Doubt = ""
	c.applyEpochs(r)
	// Only the user can decide whether an edit should count beside its original. A side run follows that decision. A fork does not.
	isOwnEdit := r.Site.Edited && r.Site.App == c.Env.owner()
	if isSkipped := r.Settled || len(r.Filled) > 0; isSkipped && isOwnEdit && (!inSideRun || r.Site.Forced) {
		r.Settled, r.Filled = false, nil
		r.Doubt = "it was edited, but a restore or a backfill has processed its original again"
	}
	if r.Doubt != "" && !inSideRun {
		r.Site.Forced = c.Env.History.hasConsent(r.Site)
	}
	r.Doubt = cmp.Or(r.Doubt, ofRoute)
}

// hasConsent reports whether the user has accepted a doubt that the history raises. Nobody can accept that of a later epoch.
func (h History) hasConsent(f Failure) bool {
	return f.Forced && f.ForcedMs >= h.latestStartMs()
}

func (h History) latestStartMs() (ms int64) {
	for _, e := range h {
		ms = max(ms, e.BeganMs)
	}
	return ms
}

func (c *Context) applyEpochs(r *Route) {
	later, found := c.Env.History.after(r.Site.Epoch)
	switch abandoning := c.Env.History.abandoning(r.Site.Epoch); {
	case len(later) > 0 && later[0].Rewind != nil:
		c.applyRewind(r, &later[0])
	case found:
	case abandoning != nil:
		c.settle(r, abandoning)
	default:
		r.doubtOriginal("the inventory does not say whether a restore, a reset or a backfill has processed the record again")
	}
	var backfills []*Filled
	for _, e := range later {
		if e.Filled != nil {
			backfills = append(backfills, e.Filled)
		}
	}
	if len(backfills) > 0 && !r.Settled && c.Env.Backfill == nil { // a side run starts with empty stores
		r.OriginalPartition, r.Original = c.originalPlace()
		c.Env.Router.ExcludeFilled(c.Source.Topic, r.Site.Partition, r, backfills)
	}
}

// originalPlace returns the position in HeaderOrigin, or zeros if that is invalid; see PlaceOf.
func (c *Context) originalPlace() (partition int32, offset int64) {
	_, _ = fmt.Sscanf(string(lastValue(c.Source, HeaderOrigin)), "%s %d:%d", new(string), &partition, &offset)
	return partition, offset
}

func (c *Context) applyRewind(r *Route, e *Epoch) {
	offsetIn := func(offsets map[string][]int64) int64 {
		if list := offsets[c.Source.Topic]; uint(r.Site.Partition) < uint(len(list)) {
			return list[r.Site.Partition]
		}
		return 0
	}
	from := offsetIn(e.Rewind.From)
	switch offset := r.Site.Offset; {
	case r.Site.SideRun:
	case r.Site.Result != nil: // it has no offset
		r.Doubt = "a restore may have computed the result again"
	case offset >= max(from, offsetIn(e.Rewind.Unsure)):
		c.settle(r, e)
	case offset >= from || r.Waits:
		r.Doubt = "the record may have been in flight in a savepoint that was restored since"
	}
}

// settle handles a record whose original the restore of an epoch has read again, unless compaction had removed it.
func (c *Context) settle(r *Route, e *Epoch) {
	if slices.Contains(e.Compacted, c.Source.Topic) {
		r.doubtOriginal("a restore has read the record again, unless compaction had removed it")
		return
	}
	r.Settled = true
}

// doubtOriginal handles a record whose original the state may or may not include. A table can take the record in either case. But one that
// had accepted the original cannot tell a row that it has not read again from one that was deleted since.
func (r *Route) doubtOriginal(reason string) {
	r.MayLackOriginal = true
	if !r.Overwrites || r.Site.Marked {
		r.Doubt = cmp.Or(r.Doubt, reason)
	}
}
