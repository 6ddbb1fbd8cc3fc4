//weir:integration
package promcheck

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/util/annotations"
)

// TestMain stands in for tier.IntegrationPackage, which this module cannot import.
func TestMain(m *testing.M) {
	if tier := os.Getenv("WEIR_TESTS"); tier == "" || tier == "quick" {
		fmt.Println("this package runs with WEIR_TESTS=integration\ntesting: warning: no tests to run")
		return
	}
	m.Run()
}

// A point is a sample of a gauge or a counter.
type point struct {
	ms    int64
	value float64
}

func (p point) T() int64                    { return p.ms }
func (point) ST() int64                     { return 0 }
func (p point) F() float64                  { return p.value }
func (point) H() *histogram.Histogram       { return nil }
func (point) FH() *histogram.FloatHistogram { return nil }
func (point) Type() chunkenc.ValueType      { return chunkenc.ValFloat }
func (p point) Copy() chunks.Sample         { return p }

// seriesSet is an in-memory storage.SeriesSet. Prometheus's TSDB would pull in the cloud provider SDKs.
type seriesSet []storage.Series

func (s *seriesSet) Next() bool                      { *s = (*s)[1:]; return len(*s) > 0 }
func (s *seriesSet) At() storage.Series              { return (*s)[0] }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }

// load parses one series per line in promtool's test notation, with one sample per minute.
func load(t *testing.T, text string) storage.Queryable {
	t.Helper()
	var all []storage.Series
	for line := range strings.Lines(text) {
		lset, values, err := parser.NewParser(parser.Options{}).ParseSeriesDesc(strings.TrimSpace(line))
		if err != nil {
			t.Fatal(err)
		}
		var samples []chunks.Sample
		for i, v := range values {
			if !v.Omitted {
				samples = append(samples, point{time.Duration(i * int(time.Minute)).Milliseconds(), v.Value})
			}
		}
		all = append(all, storage.NewListSeries(lset, samples))
	}
	return &storage.MockQueryable{MockQuerier: &storage.MockQuerier{
		SelectMockFunction: func(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
			found := seriesSet{nil}
			for _, s := range all {
				if matches(s.Labels(), matchers) {
					found = append(found, s)
				}
			}
			return &found
		},
	}}
}

func matches(lset labels.Labels, matchers []*labels.Matcher) bool {
	for _, m := range matchers {
		if !m.Matches(lset.Get(m.Name)) {
			return false
		}
	}
	return true
}
