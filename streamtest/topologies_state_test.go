package streamtest_test

import (
	"maps"
	"strings"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

func init() { maps.Copy(topologies, stateTopologies) }

// stateTopologies cover TTLs, deduplication and version filtering.
var stateTopologies = map[string]func() *stream.Topology{
	"count-ttl": of(func(s numbers) { s.GroupByKey().Count("counts", state.TTL(millis(10))).Updates().To(out) }),
	"reduce-ttl": of(func(s numbers) {
		s.OnError(stream.Skip()).GroupByKey().Reduce("sums", quotients, state.TTL(millis(10))).Updates().To(out)
	}),
	"table-ttl":   of(func(s numbers) { s.ToTable("table", state.TTL(millis(10))).Updates().To(out) }),
	"deduplicate": of(func(s numbers) { s.Deduplicate("seen", stream.Identity, millis(10)).To(out) }),
	"deduplicate-skip": of(func(s numbers) {
		s.OnError(stream.Skip()).Deduplicate("seen", reciprocal, millis(10)).To(out)
	}),
	"latest-version": of(func(s numbers) {
		newer, stale := s.LatestVersion("versions", stream.Identity)
		newer.To(out)
		stale.To(odd)
	}),
	"latest-version-ttl": of(func(s numbers) {
		version := func(n int64) int64 { return n + 0*reciprocal(n) }
		newer, stale := s.OnError(stream.Skip()).LatestVersion("versions", version, state.TTL(millis(10)))
		newer.To(out)
		stale.To(odd)
	}),
	"of-type": of(func(s numbers) {
		events := s.Map(func(n int64) any {
			if n%2 == 0 {
				return n
			}
			return strings.Repeat("x", int(n))
		})
		events.OfType[int64]().To(out)
		events.OfType[string]().To(words)
	}),
	"table-ttl-counted": of(func(s numbers) {
		s.ToTable("table", state.TTL(millis(10))).Updates().GroupByKey().Count("changes").Updates().To(out)
	}),
}

// quotients returns a + b, and panics if that is 7.
func quotients(a, b int64) int64 { return a + b + 0*reciprocal(a+b-7) }
