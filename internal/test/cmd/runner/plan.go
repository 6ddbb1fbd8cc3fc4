package main

import (
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// A job is one run of a package's test binary.
type job struct {
	pkg         *pkg
	race        bool
	tests       []string // each must report a result
	maySkip     []string // in the quick tier: the tests that the integration tier runs
	sharesKafka bool
	binary      string
}

func (j *job) String() string {
	if j.race {
		return j.pkg.dir + " (race)"
	}
	return j.pkg.dir
}

// symbolOf names a function, so that the plan follows when the function is renamed or moved.
func symbolOf(function any) symbol {
	name := runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name()
	suffix := path.Ext(name)
	return symbol{strings.TrimSuffix(name, suffix), suffix[1:]}
}

// plan returns the jobs of both tiers, largest package first. The integration tier has every test that make test does not run in full,
// so those two targets together run everything.
func (s *source) plan() (quick, integration []*job) {
	marked := s.reaching(symbolOf(tier.Integration), symbolOf(tier.Size))
	sharing := s.reaching(symbolOf(kafkatest.Shared))
	for _, p := range s.largestFirst() {
		all, plain, race := &job{pkg: p}, &job{pkg: p}, &job{pkg: p, race: true}
		for _, t := range p.tests {
			if t.buildsPlain && !p.integration {
				all.tests = append(all.tests, t.name)
			}
			id, target := symbol{p.importPath, t.name}, plain
			if t.buildsRace && (p.wantsRace || t.wantsRace || !t.buildsPlain) {
				target = race
			} else if p.inMakeTest() && !marked[id] && !p.integration {
				continue
			}
			target.tests = append(target.tests, t.name)
			target.sharesKafka = target.sharesKafka || sharing[id]
			if target == race || marked[id] {
				all.maySkip = append(all.maySkip, t.name)
			}
		}
		quick, integration = append(quick, all), append(integration, plain, race)
	}
	empty := func(j *job) bool { return len(j.tests) == 0 }
	return slices.DeleteFunc(quick, empty), slices.DeleteFunc(integration, empty)
}

func (s *source) largestFirst() []*pkg {
	return slices.SortedStableFunc(slices.Values(s.packages), func(a, b *pkg) int { return b.testBytes - a.testBytes })
}
