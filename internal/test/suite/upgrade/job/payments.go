package job

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/aggregate/sketch"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// The functions of this job neither update values in place nor depend on time zones, so that the fixture of 535911c has correct state.
func init() {
	Jobs["payments"] = Job{
		Topology: paymentsTopology, Input: paymentsInput,
		Topics: []string{payments.Name, currencies.Name, results.Name},
	}
}

var (
	payments   = stream.NewTopic("payments", serde.String, serde.JSON[*payment]())
	currencies = stream.NewTopic("currencies", serde.String, serde.String)
)

type payment struct {
	Cents    int64
	Currency string
	At       time.Time
	Rate     *big.Float
	Tags     []string
}

func (p *payment) cents() int64     { return p.Cents }
func (p *payment) units() float64   { return float64(p.Cents) / 4 }
func (p *payment) currency() string { return p.Currency }

func (p *payment) String() string {
	return fmt.Sprint(p.Cents, p.Currency, p.At.UnixMilli(), p.Rate.Text('f', 2), p.Tags)
}

// totals are cents by currency.
type totals map[string]int64

func newTotals() totals { return totals{} }

func (t totals) add(p *payment) totals { return t.merge(totals{p.Currency: p.Cents}) }

func (t totals) merge(other totals) totals {
	sum := totals{}
	maps.Copy(sum, t)
	for currency, cents := range other {
		sum[currency] += cents
	}
	return sum
}

func paymentsTopology() *stream.Topology {
	top := stream.New(App)
	s := top.Stream(payments, stream.Watermarks(watermark.Bounded(5*time.Second)))
	latest, byAccount := s.ToTable("latest"), s.GroupByKey()

	out("every", latest.Updates(stream.Every("every", 30*time.Second)))
	out("global", s.JoinGlobal(top.GlobalTable(currencies), (*payment).currency, func(_ *payment, name string) string { return name }))
	out("newest", s.Newest("newest", time.Minute))
	newer, _ := s.LatestVersion("version", func(p *payment) int64 { return p.Cents % 400 })
	out("once", newer)
	out("join", s.LeftJoin("join", s.Filter(func(p *payment) bool { return p.Cents%5 == 0 }), join.Within(9*time.Second), pair))
	out("as-of", s.LeftJoinAsOf("as-of", newer.ToVersionedTable("history", time.Minute), 5*time.Second, pair))
	shared := top.SharedMap[string, *payment]("shared")
	out("process", s.Process("process", func(op *stream.Operator) *auditor {
		return &auditor{op.Series[*payment]("series", time.Hour), op.TaskMap[time.Time, *payment]("minutes"), op.Shared(shared)}
	}))

	out("expiring", byAccount.Aggregate("expiring", newTotals, totals.add, state.TTL(time.Hour)).Updates())
	out("cogroup", byAccount.Cogroup(totals.add).With(newer.GroupByKey(), totals.add).Aggregate("cogroup", newTotals).Updates())
	out("forever", byAccount.Forever(stream.EveryRecords(7)).Aggregate("forever", newTotals, totals.add))
	out("periodic", byAccount.Forever(stream.EveryPeriod(time.Minute)).Aggregate("periodic", newTotals, totals.add))
	summaries(byAccount, latest.GroupBy("by-currency", (*payment).currency))
	paymentWindows(byAccount)
	return top
}

func pair(left *payment, right **payment) string {
	if right == nil {
		return left.String()
	}
	return fmt.Sprint(left, *right)
}

func summaries(byAccount stream.Grouped[string, *payment], byCurrency stream.GroupedTable[string, *payment]) {
	out("sum", byCurrency.Summarize("sum", aggregate.Sum((*payment).cents)).Updates())
	out("float-sum", byCurrency.Summarize("float-sum", aggregate.Sum((*payment).units)).Updates())
	out("average", byCurrency.Summarize("average", aggregate.Average((*payment).units)).Updates())
	out("top", byAccount.Summarize("top", aggregate.Top(3, (*payment).currency, func(p *payment) int64 { return -p.Cents })).Updates())
	out("distinct", byAccount.Summarize("distinct", sketch.Distinct((*payment).String)).Updates().Map(sketch.Set.Count))
	out("median", byAccount.Summarize("median", sketch.Distribution((*payment).cents)).Updates().
		Map(func(q sketch.Quantiles) string { return fmt.Sprint(q.At(0.5)) }))
}

func paymentWindows(by stream.Grouped[string, *payment]) {
	tumbling := by.Windowed(window.Tumbling(20*time.Second).Grace(15*time.Second)).Aggregate("tumbling", newTotals, totals.add)
	windows("tumbling", tumbling)
	windows("calendar", by.Windowed(window.Calendar(window.Day, time.UTC)).Aggregate("calendar", newTotals, totals.add))
	windows("sliced", by.Windowed(window.Hopping(time.Minute, 10*time.Second)).AggregateMerged("sliced", newTotals, totals.add, totals.merge))
	windows("session", by.Sessions(window.Gap(8*time.Second)).Aggregate("session", newTotals, totals.add, totals.merge))
	sliding, cumulative := window.Sliding(30*time.Second), window.Cumulative(40*time.Second, window.Tumbling(2*time.Minute))
	windows("sliding", by.Sliding(sliding).Aggregate("sliding", newTotals, totals.add))
	windows("sliding-merged", by.Sliding(sliding).AggregateMerged("sliding-merged", newTotals, totals.add, totals.merge))
	windows("cumulative", by.Cumulative(cumulative).Aggregate("cumulative", newTotals, totals.add))
	windows("cumulative-merged", by.Cumulative(cumulative).AggregateMerged("cumulative-merged", newTotals, totals.add, totals.merge))
}

// An auditor emits the contents of a time series, a task-wide map and a shared map.
type auditor struct {
	series     *state.Series[*payment]
	byMinute   *state.Map[time.Time, *payment]
	byCurrency *state.Map[string, *payment]
}

func (a *auditor) Process(ctx *stream.Context[string], r stream.Record[string, *payment]) error {
	p, minute := r.Value, r.Value.At.Truncate(time.Minute)
	_, earlier, _ := a.series.Latest(r.Time.Add(-time.Minute))
	sameMinute, _ := a.byMinute.Get(minute)
	sameCurrency, _ := a.byCurrency.Get(p.Currency)
	ctx.Emit(fmt.Sprint(earlier, sameMinute, sameCurrency))
	a.series.Put(r.Time, p)
	a.byMinute.Put(minute, p)
	a.byCurrency.Put(p.Currency, p)
	return nil
}

func paymentsInput(from, to int) (records []*kgo.Record) {
	names := map[string]string{"EUR": "euro", "GBP": "pound", "JPY": "yen", "USD": "dollar"}
	codes := slices.Sorted(maps.Keys(names))
	if from == 0 {
		for _, code := range codes {
			records = append(records, &kgo.Record{Topic: currencies.Name, Key: []byte(code), Value: []byte(names[code])})
		}
	}
	for i := from; i < to; i++ {
		at := time.UnixMilli(int64(i)*700-int64(i%4)*1000).UTC().AddDate(56, 0, 0).In(time.FixedZone("", 9*3600))
		value, _ := json.Marshal(payment{int64(i) + 1, codes[i%len(codes)], at, big.NewFloat(float64(i) / 4), codes[:i%3]})
		records = append(records, &kgo.Record{Topic: payments.Name, Key: []byte(key(i)), Value: value, Timestamp: at})
	}
	return records
}
