package flow

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A computed result, such as the total of a closed window, has no source record, and its store may no longer have it. Its dead letter
// holds the input of the failed operator. A redrive sends that to the task in the route of an empty record; see Failure.Carrier.

// A resumedResult is the result that a task is processing again. Without a source record, Context.Maker and Row identify it.
type resumedResult struct {
	route *Route
	maker int32
	row   string
}

// DeclareComputed notes that no output of a processor may be redriven, because its later output depends on it.
func (t *Env) DeclareComputed(node int) { t.routes.computed = append(t.routes.computed, node) }

// resultFailure is failureAt for a computed result. It returns nil if that cannot be redriven.
func (c *Context) resultFailure(node int32) *Failure {
	p := c.Env.entered
	if p == nil || p.source != nil {
		return nil
	}
	if isTimer := p.node == node && p.time != c.Time && c.Pair == 0; isTimer { // it has fired before the input of p
		return nil
	}
	result, doubt := c.Env.Router.ResultAt(int(node), c.Env.routes.computed)
	if result == nil {
		return nil
	}
	result.Row = slices.Clone(c.RawKey)
	if c.Maker > 0 {
		result.Maker = c.Env.Names[c.Maker]
	}
	if c.Row != "" {
		result.Row = []byte(c.Row)
	}
	f := c.newFailure(c.siteOf(result.Topic, node))
	f.Format, f.Result, f.Doubt = resultFormat, result, doubt
	c.notePartition(f, &kgo.Record{Topic: result.Topic, Partition: c.Env.Partition})
	c.noteReaders(&f.Delivery, c.Env.siteInfo(result.Topic, node).readers)
	return f
}

// sendResult writes the dead letter of a result, with the value of its input if that was saved and fits.
func (c *Context) sendResult(l letter, f Failure) {
	t, err := c.Env.Out.Topic(l.topic)
	if err != nil || f.Input == nil {
		c.sendLetter(l, nil)
		return
	}
	in, whole := *f.Input, l
	if in.Value != nil {
		whole.value, in.Value = in.Value.Bytes, &savedValue{Shape: in.Value.Shape}
	}
	if l.key == nil {
		whole.key = f.Result.Row
	}
	in.Headers, f.Input = nil, &in // the dead letter has them
	if whole.headers = l.headersWith(f); whole.fits(t, WithBriefError(whole.headers)) {
		l = whole
	}
	c.sendLetter(l, nil)
}

// resultRoute returns the route of the result that the current record carries.
func (c *Context) resultRoute(f Failure) *Route {
	if f.Input == nil {
		route := c.routeTo(f, nil)
		route.Obstacle = errors.New("the redriven result has no saved input, so the operator that failed on it cannot be run again; " +
			"purge this dead letter")
		return route
	}
	route := c.routeTo(f, &f.Input.At)
	route.Doubt = cmp.Or(f.Doubt, route.Doubt)
	if err := c.checkInput(route); err != nil {
		route.Obstacle = &Loss{cause: "cannot resume, because " + err.Error() + "; edit it or deploy a version that can take it, and redrive it"}
	}
	return route
}

// enterResult makes the result that the current record carries the current record, as far as a dead letter shows it.
func (c *Context) enterResult(f *Failure) {
	history := slices.DeleteFunc(ForwardedHeaders(c.Source.Headers), func(h kgo.RecordHeader) bool {
		return !strings.HasPrefix(h.Key, HeaderPrefix)
	})
	c.Source, c.RawKey, c.Headers = nil, f.Result.Row, history
	if in := f.Input; in != nil {
		c.Time, c.Window, c.Headers = in.Time, in.span(), slices.Concat(in.Headers, history)
	}
}

// resumeResult passes a result to its operator without a source record, so that it has the origin and idempotency keys of the first time.
func (c *Context) resumeResult(route *Route) {
	carrier, result, in := c.Source, route.Site.Result, *route.Site.Input
	c.enterResult(&route.Site)
	in.Headers = c.Headers
	c.Maker, c.Row = int32(max(slices.Index(c.Env.Names, result.Maker), 0)), string(result.Row)
	c.Env.routes.resumed = resumedResult{route, c.Maker, c.Row}
	c.resumePointOf(route).resume(c, &in)
	c.Env.routes.resumed = resumedResult{}
	c.Source, c.Maker, c.Row = carrier, 0, ""
}
