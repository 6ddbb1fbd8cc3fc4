package flow

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A redrive closes its dead letter, so the job must not lose the record. A repair is a redriven record, or one that the job has derived
// from it. Wherever a repair is dropped and nothing has taken its place, it becomes a dead letter of that operator, under every error
// policy. The route of that dead letter keeps the next redrive from the branches that this one has reached.
//
// Operators therefore call Discard. Drop alone is for a record that leaves nothing undone, such as a duplicate or an outdated row.

// A Loss says why a repair has had no effect at an operator, and what to do about it.
type Loss struct {
	cause  string
	doubt  string // not empty if ForceFlag lets the record pass
	partly bool   // see Failure.Partly
}

func (l *Loss) Error() string {
	if l.doubt != "" {
		return "the redrive was not processed: " + l.doubt + "; redrive this dead letter with --" + ForceFlag + ", or purge it"
	}
	return "the redriven record " + l.cause + "; or purge this dead letter"
}

// The ways in which a repair can miss its effect, apart from an error.
var (
	TooLate    = &Loss{cause: "is late, so the results lack it; backfill the store into a new sink, or redrive it to a late stream"}
	PartlyLate = &Loss{cause: "is in its open windows, but the closed ones lack it; backfill the store into a new sink", partly: true}
	KeyMissing = &Loss{cause: "has no key; edit the key and redrive it"}
	RowMissing = &Loss{cause: "finds no row in the table; write that row and redrive it"}

	MayBeDuplicate = &Loss{doubt: "Deduplicate has forgotten the IDs of its time, so a duplicate of it may have passed"}
	MayBeOutdated  = &Loss{doubt: "it " + mayReplace + " record of its key"}
	NotAccepted    = &Loss{doubt: "the processor has dropped it, and a redrive would repeat the state changes and output of that call"}
	MayLackMatches = &Loss{doubt: "some of its partners in the join may have expired, so results would be missing or unmatched"}
)

// AfterEffects returns the cause for which a processor has dropped a record, in a call that has also changed state or emitted output.
func AfterEffects(cause error) error { return afterEffects{cause.Error()} }

type afterEffects struct{ text string }

func (e afterEffects) Error() string { return e.text }
func (e afterEffects) Unwrap() error { return NotAccepted }

// Discard counts a record that has no effect at node. It becomes a dead letter if it is a repair, or is late.
func (c *Context) Discard(node int32, reason Reason, why error) {
	c.Drop(node, reason)
	c.Return(node, reason, why)
}

// Return is Discard for a record that has been counted.
func (c *Context) Return(node int32, reason Reason, why error) {
	switch topic := c.returnTopic(); {
	case c.Err != nil:
	case topic != "":
		c.logRedrive("returning redriven records to the dead-letter topic, because an operator has dropped them", c.Env.Names[node])
		c.deadLetter(topic, node, reason, why, 1)
	case reason == Late:
		c.KeepLate(node, why)
	}
}

// ReturnUnlessForced discards the current record if it is a repair without the user's consent, and reports whether it has.
func (c *Context) ReturnUnlessForced(node int32, reason Reason, why *Loss) bool {
	if !c.IsRepair() || c.HasConsent(why) {
		return false
	}
	c.Discard(node, reason, why)
	return true
}

// IsRepair reports whether the current record redrives a dead letter of this application, or derives from one that does.
func (c *Context) IsRepair() bool { return c.Route() != nil || c.returnTopic() != "" }

// returnTopic returns the dead-letter topic for the current record if that is a repair, or else "".
func (c *Context) returnTopic() string {
	route, header := c.Route(), c.redrivenHeader()
	if route == nil && header == nil {
		return ""
	}
	cameFrom, _, _ := strings.Cut(string(header), " ")
	switch {
	case route != nil:
		return cmp.Or(route.ReturnTo, cameFrom)
	case c.Env.Router == nil, c.Source != nil && !carriesWatermark(c.Source): // other applications pass the header on to their sinks
		return ""
	case slices.Contains(c.Env.Router.DeadLetterTopics(), cameFrom):
		return cameFrom
	}
	return ""
}

func carriesWatermark(r *kgo.Record) bool {
	return len(r.Headers) > 0 && (r.Headers[0].Key == CarriedHeader || r.Headers[0].Key == StampedHeader)
}

func isRedrivenHeader(h kgo.RecordHeader) bool { return h.Key == HeaderRedriven }

// redrivenHeader returns the value of HeaderRedriven, from the source record if there is one, because a function may replace headers.
func (c *Context) redrivenHeader() []byte {
	headers := c.Headers
	if c.Source != nil {
		headers = c.Source.Headers
	}
	if i := slices.IndexFunc(headers, isRedrivenHeader); i >= 0 {
		return headers[i].Value
	}
	return nil
}

// ForgetUpstreamRepair removes HeaderRedriven from a source record that another application has derived from a repair, if both use the
// same dead-letter topic. Behind a buffer or a repartition topic, the record would pass for a repair of this application.
func (c *Context) ForgetUpstreamRepair() {
	header := c.redrivenHeader()
	if header == nil || IsRedriven(c.Source) || c.Env.Router == nil {
		return
	}
	if cameFrom, _, _ := strings.Cut(string(header), " "); slices.Contains(c.Env.Router.DeadLetterTopics(), cameFrom) {
		c.Headers = slices.Clip(slices.DeleteFunc(slices.Clone(c.Headers), isRedrivenHeader))
	}
}

// WithRepairHeader returns the headers for a repartition topic, by which its reader recognizes a repair.
func (c *Context) WithRepairHeader(headers []kgo.RecordHeader) []kgo.RecordHeader {
	value := c.redrivenHeader()
	if value == nil || slices.ContainsFunc(headers, isRedrivenHeader) || !c.IsRepair() {
		return headers
	}
	return slices.Insert(slices.Clone(headers), len(WithoutMarks(headers)), kgo.RecordHeader{Key: HeaderRedriven, Value: value})
}

// MayReplaceRow reports whether a repair may write a key of the table at node, which has not had it before. Otherwise, it drops or returns
// the record. rowTime is that of the key's row, or MinInt64.
//
// A table follows the order of its topic, which only streamrun can see. Without its finding, the times decide.
func (c *Context) MayReplaceRow(node int32, rowTime int64) bool {
	route := c.Route()
	var found RowState
	switch {
	case route == nil && rowTime == c.Time: // the task that has read the redriven record has admitted it
		return true
	case !c.isRowOf(node, route):
		return route == nil || c.admitsRow(node, route, route.Readers[int(node)])
	case route != nil && route.TopicTables[int(node)] && route.Site.Row != UncheckedRow:
		found = route.Site.Row
	}
	switch {
	case found == SupersededRow, found == "" && rowTime > c.Time:
		c.Drop(node, Older)
		return false
	case rowTime < c.Time, found == LatestRow && rowTime == c.Time, c.HasConsent(MayBeOutdated):
		// The times do not show a deletion.
		return route == nil || found == LatestRow || c.admitsRow(node, route, route.Readers[int(node)])
	}
	c.Discard(node, Older, MayBeOutdated)
	return false
}

// isRowOf reports whether a repair reaches a table as the old record that it is. What a store computes from it is new, whatever its time.
func (c *Context) isRowOf(table int32, route *Route) bool {
	if route != nil {
		return route.Tables[int(table)]
	}
	return c.Env.Router.HoldsSourceRecords(int(table))
}
