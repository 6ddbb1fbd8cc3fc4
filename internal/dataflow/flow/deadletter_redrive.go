package flow

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// HeaderRoute holds the FailureSite of a dead letter, and of the record that redrives it, as JSON.
const HeaderRoute = HeaderPrefix + "route"

// A FailureSite identifies the operator at which a record failed. Generated operator names shift when the topology is
// edited, as it often is before a redrive, so the operator is identified by the named operators that it feeds.
// For a dead letter without HeaderRoute, only App and Operator are known.
type FailureSite struct {
	App      string   `json:"app"`
	Operator string   `json:"operator"`
	Op       string   `json:"op,omitempty"`
	Feeds    []string `json:"feeds,omitempty"`  // the nearest named operators and sinks, at or downstream of the operator
	Index    int      `json:"index,omitempty"`  // of the operator among those with the same Op and Feeds
	Count    int      `json:"count,omitempty"`  // of such operators
	Guards   []string `json:"guards,omitempty"` // the guards, such as Deduplicate, that the record passed
	Forks    int      `json:"forks,omitempty"`  // upstream operators that can emit several records for one source record
	Part     uint64   `json:"part,omitempty"`   // Context.Part of the record that failed
	Via      uint64   `json:"via,omitempty"`    // Context.Via of that record
	Pair     uint64   `json:"pair,omitempty"`   // Context.Pair of that record
	Marked   bool     `json:"marked,omitempty"` // a table function failed; see failureMark
}

// Encode returns the value of HeaderRoute.
func (s FailureSite) Encode() string {
	text, _ := json.Marshal(s) // strings and integers cannot fail
	return string(text)
}

// A Router translates between the nodes of a topology and failure sites, for records read from topic.
type Router interface {
	MarkRouter
	// FailureSite describes a node, without Part and Via.
	FailureSite(topic string, node int) FailureSite
	// RouteTo returns a new route to the site. It is never nil.
	RouteTo(topic string, site FailureSite) *Route
}

// A Route is the part of a sub-topology that a redriven record may enter. All sets hold node IDs.
type Route struct {
	Site       FailureSite
	Unresolved bool // the failed operator was not found, so the record takes every branch

	Path      map[int]bool // the failed operator and the nodes that lead to it
	Open      map[int]bool // nodes whose output is not restricted
	Otherwise map[int]bool // the unused outputs of either-or operators on the path
	Guards    map[int]bool // guards that have accepted the record before
	Exact     map[int]bool // nodes of Path downstream of all forks: they admit only the Part and Via that failed
	Applied   map[int]bool // tables and joins whose state already includes the record

	Inexact []string // names of the stateful operators for which the redrive may repeat or omit an effect

	Fork             int     // the first fork, which must emit the failed part again; -1 if that cannot be checked
	Policy           *Policy // of the failed operator
	Matched, Blocked bool    // whether Admits has seen the failed part, and has rejected anything
}

// Admits reports whether the current record may pass from one node to the next.
func (r *Route) Admits(c *Context, from, to int) bool {
	switch {
	case r.Open[from]:
		return !r.Otherwise[from] || !c.Deleted // a tombstone has taken both sides of a Split
	case !r.Path[to], r.Exact[to] && (c.Part != r.Site.Part || c.Via != r.Site.Via):
		r.Blocked = true
		return false
	}
	r.Matched = r.Matched || r.Exact[to]
	return true
}

// routeCache holds a task's last route, and one failure site per input topic and node.
type routeCache struct {
	topic, header string
	route         *Route
	sites         map[siteKey]FailureSite
}

type siteKey struct {
	topic string
	node  int32
}

// Route returns the route of the current record, or nil unless it redrives a dead letter of this application.
func (c *Context) Route() *Route {
	if c.Source == nil || len(c.Source.Headers) < 2 {
		return nil
	}
	return c.findRoute()
}

// Readmits reports whether the current record is redriven and has passed the guard at node before.
func (c *Context) Readmits(node int32) bool {
	r := c.Route()
	return r != nil && r.Guards[int(node)]
}

// Replays reports whether the current record is redriven and the state of node already includes it.
func (c *Context) Replays(node int32) bool {
	return c.Source != nil && len(c.Source.Headers) >= 2 && c.isApplied(node)
}

func (c *Context) isApplied(node int32) bool {
	r := c.findRoute()
	return r != nil && r.Applied[int(node)]
}

func isRoute(h kgo.RecordHeader) bool { return h.Key == HeaderRoute }

func (c *Context) findRoute() *Route {
	rec, cache := c.Source, &c.Env.routes
	last := &rec.Headers[len(rec.Headers)-1]
	if last.Key != HeaderOrigin || c.Env.Router == nil {
		return nil
	}
	i := slices.IndexFunc(rec.Headers, isRoute)
	if i < 0 || !strings.HasPrefix(string(last.Value), partitionOf(rec.Topic, rec.Partition)) {
		return nil // another program may have copied the headers to this topic
	}
	if header := rec.Headers[i].Value; cache.topic != rec.Topic || cache.header != string(header) {
		cache.topic, cache.header, cache.route = rec.Topic, string(header), c.resolveRoute(header)
	}
	return cache.route
}

func (c *Context) resolveRoute(header []byte) *Route {
	var site FailureSite
	if err := json.Unmarshal(header, &site); err != nil {
		c.Env.Log.Warn("a record redriven from a dead-letter topic has an invalid route header; processing it as a new record",
			"record", c.Where(), "error", err)
		return nil
	}
	if site.App != c.Env.owner() {
		return nil
	}
	route := c.Env.Router.RouteTo(c.Source.Topic, site)
	if route.Unresolved {
		c.Env.Log.Warn("redriven record failed at an operator that is no longer in the topology; sending it to every branch, "+
			"which may produce duplicates", "record", c.Where(), "operator", site.Operator)
	}
	if len(route.Inexact) > 0 {
		c.Env.Log.Warn("a record redriven from a dead-letter topic will pass through stateful operators a second time; check "+
			"their results for repeated or missing updates", "record", c.Where(), "operators", route.Inexact)
	}
	return route
}

// failureSite describes a failure of the current record at node.
func (c *Context) failureSite(node int32) FailureSite {
	cache, key := &c.Env.routes, siteKey{c.Source.Topic, node}
	site, ok := cache.sites[key]
	if !ok {
		if cache.sites == nil {
			cache.sites = map[siteKey]FailureSite{}
		}
		site = c.Env.Router.FailureSite(c.Env.ownersTopic(key.topic), int(node))
		cache.sites[key] = site
	}
	site.Part, site.Via, site.Pair, site.Marked = c.Part, c.Via, c.Pair, c.Env.marks.evaluating
	return site
}

// fitRoute omits the route from a dead letter that is too large with it: an imprecise redrive is better than a stopped job.
func (c *Context) fitRoute(t *Topic, key, value []byte, headers []kgo.RecordHeader) []kgo.RecordHeader {
	if t.MaxBytes <= 0 || RecordSize(key, value, headers) <= int(t.MaxBytes) {
		return headers
	}
	if headers = withoutRoute(headers); RecordSize(key, value, headers) <= int(t.MaxBytes) {
		c.Env.Log.Warn("dead letter is too large, so the header that records its path through the topology was omitted and a "+
			"redrive will rely on the operator name; raise max.message.bytes of the dead-letter topic", "topic", t.Name, "record", c.Where())
	}
	return headers
}

// withoutRoute returns headers without HeaderRoute, which applies only to the task that reads the redriven record.
func withoutRoute(headers []kgo.RecordHeader) []kgo.RecordHeader {
	return slices.Clip(slices.DeleteFunc(slices.Clone(headers), isRoute))
}
