package saga

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

// A signal without an event ID is identified by its position, time and value. One event can have several such IDs: a restore can move it,
// and the streams of two Awaits can map or repartition it differently. Two events can look just the same, so a saga neither consumes nor
// drops a signal that may be another form of one that it has taken. It reports it.

const (
	maxEventIDBytes = 200 // limits the IDs that an inbox remembers
	maxIDTopicBytes = 80  // keeps a derived ID within that limit
)

// signalID identifies an event. One without an event ID needs that too, because several Awaits may read it, and a restore reads it again.
// Its value tells it from other results of the same input.
func signalID(h stream.Headers, o stream.Origin, at time.Time, encoded []byte) string {
	meta, _ := event.Read(h) // the envelope is optional
	switch {
	case meta.ID == "":
		if excess := len(o.Topic) - maxIDTopicBytes; excess > 0 {
			o.Topic = deriveID(o.Topic) + o.Topic[excess:]
		}
		return position(o, at, at) + " " + deriveID(string(encoded))[:16]
	case meta.Source == "":
		return limitEventID(meta.ID)
	}
	return limitEventID(meta.Source + " " + meta.ID)
}

func limitEventID(id string) string {
	if len(id) <= maxEventIDBytes && utf8.ValidString(id) {
		return id
	}
	return strings.ToValidUTF8(id[:min(len(id), maxEventIDBytes/2)], "") + " " + deriveID(id)
}

// A derivedID is the signalID of an event without an event ID. Timer output and table updates have no topic and offset.
type derivedID struct{ topic, offset, time, value string }

var derivedIDPattern = regexp.MustCompile(`^(?:(\S+)/(\d+/\d+))?@(-?\d+) ([0-9a-f]{16})$`)

func parseDerivedID(id string) (derivedID, bool) {
	parts := derivedIDPattern.FindStringSubmatch(id)
	if parts == nil {
		return derivedID{}, false
	}
	return derivedID{parts[1], parts[2], parts[3], parts[4]}, true
}

// mayBeMoved reports whether two IDs differ at most in their offset, which a restore changes on another cluster, and in a repartition
// topic unless the record carries its identity.
func (d derivedID) mayBeMoved(other derivedID) bool {
	d.offset = other.offset
	return d == other
}

// mayShareInput reports whether two signals can be results of one source record.
func (d derivedID) mayShareInput(other derivedID) bool {
	switch {
	case d.topic != "" && d.topic == other.topic:
		return d.offset == other.offset
	case d.isInSource() && other.isInSource():
		return false
	}
	return d.time == other.time
}

func (d derivedID) isInSource() bool {
	return d.topic != "" && !strings.HasSuffix(d.topic, "-repartition")
}

// shareSource reports whether one source record can reach two different Awaits.
func (p *plan) shareSource(step, other string) bool {
	i, j := p.index(step), p.index(other)
	if i < 0 || j < 0 || i == j {
		return false
	}
	return slices.ContainsFunc(p.steps[i].sources, func(source int) bool { return slices.Contains(p.steps[j].sources, source) })
}

// arrivals holds, by derived ID, the steps for which a signal has arrived. It omits steps that share no source with another.
type arrivals map[string][]string

// add notes a signal, and reports whether that is a change.
func (a *arrivals) add(p *plan, m *message) (changed bool) {
	if _, isDerived := parseDerivedID(m.EventID); !isDerived {
		return false
	}
	for _, step := range without(m.steps(), (*a)[m.EventID]...) {
		if !slices.ContainsFunc(p.steps, func(other stepPlan) bool { return p.shareSource(step, other.name) }) {
			continue
		}
		if *a == nil {
			*a = arrivals{}
		}
		(*a)[m.EventID] = append((*a)[m.EventID], step)
		changed = true
	}
	return changed
}

// otherForm returns one of candidates that may be the same event as the signal id for step, or "". A candidate that has itself arrived for
// that step is another event.
func (a arrivals) otherForm(p *plan, step, id string, candidates []string) string {
	own, isDerived := parseDerivedID(id)
	if !isDerived {
		return ""
	}
	sharesSource := func(other string) bool { return p.shareSource(step, other) }
	for _, candidate := range candidates {
		if slices.Contains(a[candidate], step) || !slices.ContainsFunc(a[candidate], sharesSource) {
			continue
		}
		if other, _ := parseDerivedID(candidate); own.mayShareInput(other) {
			return candidate
		}
	}
	return ""
}

// explain extends the reason why a signal is unmatched, so that an operator does not settle one event twice.
func (a arrivals) explain(p *plan, step, id, reason string) string {
	if other := a.otherForm(p, step, id, slices.Sorted(maps.Keys(a))); other != "" {
		return reason + "; " + mayBeSameEvent + other
	}
	return reason
}

const mayBeSameEvent = "it has no event ID, and may be the same event as signal "
