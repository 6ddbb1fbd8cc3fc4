package flow

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ForceFlag is the flag of streamrun dlq redrive that sets Failure.Forced.
const ForceFlag = "allow-repeats"

// ErrPartMissing is the error of a redriven record for which a fork has not emitted the output that failed.
var ErrPartMissing = errors.New("cannot retry only the failed output of a dead-lettered record, because the record no longer " +
	"produces that output; redrive the new dead letter with --" + ForceFlag + " to process all outputs, or purge it")

// Redrive replaces Source.Read for a record that IsRedriven. node is that of the source. The record has one of three outcomes:
//
//   - It is dropped if the application has processed its original again, after a restore or in a backfill.
//   - It returns to the dead-letter topic if it might repeat an effect, unless the user has accepted that.
//   - It takes its Route, on which no operator applies it a second time.
func (c *Context) Redrive(source Source, node int32, rec *kgo.Record) (ms int64, accepted bool) {
	c.Source = rec
	route := c.Route()
	switch {
	case route == nil:
		return source.Read(c, rec)
	case route.Settled:
		c.Drop(node, Duplicate)
		c.logRedrive("dropping redriven records, because a restore or a backfill has processed their originals again", route.Site.Operator)
		return math.MinInt64, false
	case c.Env.Backfill != nil:
		return c.redriveInSideRun(source, route)
	case route.Doubt != "" && !route.Site.Forced && route.ReturnTo != "":
		c.returnLetter(node, route)
		return math.MinInt64, false
	case route.Doubt != "":
		c.logRedrive("redriven records may take effect twice", route.Doubt)
	case len(route.Unmarked) > 0:
		c.logRedrive("redriven records left no failure mark on their table rows; check the results for missing updates",
			fmt.Sprint(route.Unmarked))
	}
	return c.follow(source, route)
}

// follow sends the current record to the start of its route.
func (c *Context) follow(source Source, route *Route) (ms int64, accepted bool) {
	if route.Start < 0 {
		return source.Read(c, c.Source)
	}
	c.resumePointOf(route).resume(c, route.Site.Input)
	return math.MinInt64, true // the original has advanced event time
}

// returnLetter writes a dead letter for the same failure, which streamrun redrives only with ForceFlag.
func (c *Context) returnLetter(node int32, route *Route) {
	failure := route.Site
	failure.ForcedMs = c.Env.History.latestStartMs()
	if !strings.HasPrefix(failure.Doubt, route.Doubt) { // otherwise it also says why no input was saved
		failure.Doubt = route.Doubt
	}
	err := fmt.Errorf("the redrive was not processed: %s; redrive this dead letter with --%s, or purge it", failure.Doubt, ForceFlag)
	c.logRedrive("returning redriven records to the dead-letter topic, because they could take effect twice", route.Doubt)
	c.Drop(node, Failed)
	c.sendLetter(c.newLetter(route.ReturnTo, failure.Operator, Failed, err, 0), &failure)
}

// continueIn adapts the new failure of a redriven record at node, so that the next redrive reaches no more than this one may.
func (r *Route) continueIn(f *Failure, node int32, cause error) {
	f.Edited = r.Site.Edited
	switch {
	case errors.Is(cause, ErrPartMissing):
		f.Doubt = "the record's other outputs would be repeated"
	case r.precedes(int(node)): // the other consumers of node have had the record
		f.FailureSite, f.Window = r.Site.FailureSite, r.Site.Window
		r.Matched = true // the output is not missing, but in this dead letter
		if r.Start >= 0 {
			f.Input = r.Site.Input
		}
	}
	if len(r.Filled) > 0 {
		f.Doubt = "a backfill has given the record to some stores or sinks"
	}
}

// logRedrive logs a warning, unless it is the same as the last one.
func (c *Context) logRedrive(message, detail string) {
	if c.Env.lastRedriveWarning != message+detail {
		c.Env.lastRedriveWarning = message + detail
		c.Env.Log.Warn(message, "first", c.Where(), "detail", detail)
	}
}
