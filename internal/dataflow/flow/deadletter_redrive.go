package flow

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ForceFlag is the flag of streamrun dlq redrive that sets Failure.Forced.
const ForceFlag = "allow-repeats"

// ErrPartMissing is the error of a redriven record for which a fork has not emitted the output that failed.
var ErrPartMissing = errors.New("cannot retry only the failed output of a dead-lettered record, because the record no longer " +
	"produces that output; redrive the new dead letter with --" + ForceFlag + " to process all outputs, or purge it")

// Redrive replaces Source.Read for a record that IsRedriven. node is that of the source. The record has one of three outcomes:
//
//   - It is dropped if the application has processed its original: in a restore or a backfill, or because another one has failed.
//   - It returns to the dead-letter topic if this task cannot apply it, or it might repeat an effect without the user's consent.
//   - It takes its Route, on which no operator applies it a second time. One that drops it returns it; see Discard.
func (c *Context) Redrive(source Source, node int32, rec *kgo.Record) (ms int64, accepted bool) {
	c.Source = rec
	route := c.Route()
	switch {
	case route == nil:
		return c.readForeign(source, node)
	case route.Settled:
		c.Drop(node, Duplicate)
		c.logRedrive("dropping redriven records, because a restore or a backfill has processed their originals again", route.Site.Operator)
		return math.MinInt64, false
	case c.Env.Backfill != nil:
		return c.redriveInSideRun(source, route)
	case c.turnsBack(node, route):
		return math.MinInt64, false
	case route.Doubt != "":
		c.logRedrive("redriven records may take effect twice", route.Doubt)
	case len(route.Unmarked) > 0:
		c.logRedrive("redriven records left no failure mark on their table rows; check the results for missing updates",
			fmt.Sprint(route.Unmarked))
	}
	return c.follow(source, route)
}

// turnsBack returns the current record to the dead-letter topic if it must not take its route, and reports whether it has.
func (c *Context) turnsBack(node int32, route *Route) bool {
	route.ReturnTo, route.Site.To = c.returnTopic(), c.rightPartition(route)
	switch {
	case route.Obstacle != nil:
		c.returnUnchanged(node, route, route.Obstacle)
	case route.ReturnTo == "":
		return false
	case route.Doubt != "" && !route.Site.Forced:
		c.returnLetter(node, route)
	case route.Site.To != nil:
		c.returnMisplaced(node, route)
	default:
		return false
	}
	return true
}

// follow sends the current record to the start of its route.
func (c *Context) follow(source Source, route *Route) (ms int64, accepted bool) {
	switch {
	case route.Site.Result != nil:
		c.resumeResult(route)
	case route.Start >= 0:
		c.resumePointOf(route).resume(c, route.Site.Input)
	default:
		return source.Read(c, c.Source)
	}
	return math.MinInt64, true // the original has advanced event time
}

// returnLetter writes a dead letter for the same failure, which streamrun redrives only with ForceFlag.
func (c *Context) returnLetter(node int32, route *Route) {
	failure := route.Site
	failure.ForcedMs = c.Env.History.latestStartMs()
	saysWhyNoInput := failure.Doubt != "" && failure.Input == nil && route.Doubt == RepeatDoubt(failure.Repeats) // see withoutInput
	if !saysWhyNoInput {
		failure.Doubt = route.Doubt
	}
	c.logRedrive("returning redriven records to the dead-letter topic, because they could take effect twice", route.Doubt)
	c.sendBack(node, route.ReturnTo, failure, &Loss{doubt: failure.Doubt})
}

// returnUnchanged writes a dead letter for the same failure, which needs no further consent. A restore may read the current record again
// and write a second one. The failure therefore moves to this record, so that the restore settles the first.
func (c *Context) returnUnchanged(node int32, route *Route, cause error) {
	f := route.Site
	if route.Doubt == "" && len(route.Filled) == 0 {
		f.Format, f.Epoch, f.Offset, f.SideRun = max(f.Format, RouteFormat), c.Env.History.Current(), c.Source.Offset, false
		c.notePartition(&f, c.Source)
		f.Stray = f.Stray && f.To == nil
	}
	c.logRedrive("returning redriven records to the dead-letter topic, because their task cannot apply them", f.Operator)
	c.sendBack(node, route.ReturnTo, f, cause)
}

func (c *Context) sendBack(node int32, topic string, f Failure, cause error) {
	c.Drop(node, Failed)
	f.App, f.Row = c.Env.owner(), ""
	if f.Result != nil {
		c.enterResult(&f)
	}
	c.sendFailure(c.newLetter(topic, f.Operator, Failed, cause, 0), f)
}

// continueIn adapts the new failure of a redriven record at node, so that the next redrive reaches no more than this one may.
func (r *Route) continueIn(f *Failure, node int32, cause error) {
	f.Edited = r.Site.Edited
	switch {
	case errors.Is(cause, ErrPartMissing):
		f.Doubt = "the record's other outputs would be repeated"
	case r.precedes(int(node)): // the other consumers of node have had the record
		f.FailureSite, f.Window, f.Tables, f.Reader = r.Site.FailureSite, r.Site.Window, r.Site.Tables, r.Site.Reader
		r.Matched = true // the output is not missing, but in this dead letter
		if r.Start >= 0 {
			f.Input = r.Site.Input
		}
	}
	if len(r.Filled) > 0 {
		f.Doubt = "a backfill has given the record to some stores or sinks"
	}
	if loss, ok := errors.AsType[*Loss](cause); ok && loss.doubt != "" {
		if r.Site.Forced { // the next redrive may pass the same operators, which need that consent again
			f.addDoubt(r.Site.Doubt)
		}
		f.addDoubt(loss.doubt)
	}
}

// logRedrive logs a warning, unless it is the same as the last one.
func (c *Context) logRedrive(message, detail string) {
	if c.Env.lastRedriveWarning != message+detail {
		c.Env.lastRedriveWarning = message + detail
		c.Env.Log.Warn(message, "first", c.Where(), "detail", detail)
	}
}
