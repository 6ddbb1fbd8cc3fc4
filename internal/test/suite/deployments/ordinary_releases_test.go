package deployments

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// serviceCode is the source code of a release of a service.
type serviceCode struct {
	marker    string             // a sink that tells it from all other releases
	retention time.Duration      // of Deduplicate
	hasBonus  bool               // the windows have a second sum
	factor    int64              // of the total; any other than 1 is a bug
	listed    int64              // the least row that is published and copied, or 0 for no filter
	summed    int64              // the least row that is summed
	calls     map[string]release // from remedies, by store or sink
}

func (c serviceCode) build(top *stream.Topology) {
	sales := top.Stream(topic("in"), noDisorder).Deduplicate("unique", func(n int64) int64 { return n }, c.retention)
	sales.To(topic("unique"))
	windows := sales.GroupBy("all", all).Windowed(window.Tumbling(time.Hour))
	if c.hasBonus {
		windows.Aggregate("hourly", func() (t bonusTotal) { return }, addToBoth).Final().
			Map(bonusTotal.number).SelectKeyRecord(bounds).To(topic("hours"))
	} else {
		windows.Aggregate("hourly", func() (t plainTotal) { return }, addToSum).Final().
			Map(func(t plainTotal) int64 { return t.Sum }).SelectKeyRecord(bounds).To(topic("hours"))
	}

	payments := top.Stream(topic("payments"))
	payments.To(topic(c.marker))
	payments.Map(func(n int64) int64 { return c.factor * n }).GroupByKey().Reduce("total", add).Updates().To(topic("out"))

	rows := top.Table(topic("other"))
	rows.Filter(func(n int64) bool { return n >= c.summed }).GroupBy("rows", all).Reduce("sum", add, subtract).Updates().To(topic("sums"))
	if c.listed > 0 {
		rows = rows.Filter(func(n int64) bool { return n >= c.listed })
	}
	rows.Updates().To(topic("listed"))
	rows.Updates().ToTable("copy").Updates().To(topic("copied"))
	for _, declare := range c.calls {
		declare(top)
	}
}

func addToSum(t plainTotal, n int64) plainTotal  { return plainTotal{t.Sum + n} }
func addToBoth(t bonusTotal, n int64) bonusTotal { return bonusTotal{t.Sum + n, t.Bonus + n} }

// A service gets the most ordinary releases, and knows its exact results.
type service struct {
	*world
	rng      *rand.Rand
	code     serviceCode
	releases int
	minute   int
	sale     int64              // the last amount, which is also the ID
	hours    map[int]bonusTotal // by first minute
	total    int64
	table    map[string]int64
}

// In any order, each release is right at once or after the printed remedy.
func TestOrdinaryReleasesInAnyOrder(t *testing.T) {
	for seed := range uint64(tier.Cases(2)) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				s := &service{world: w, rng: rand.New(rand.NewPCG(seed+1, 0)), hours: map[int]bonusTotal{}, table: map[string]int64{}}
				for _, name := range []string{"payments", "unique", "hours", "sums", "listed", "copied"} {
					kafkatest.CreateTopic(t, w.addrs, name, partitions, map[string]string{"retention.ms": "-1"})
				}
				s.code = serviceCode{retention: time.Hour, factor: 1, summed: 100, calls: map[string]release{}}
				s.start(s.nextRelease())
				s.feed()
				steps := []func(){s.addWindowField, s.lengthenRetention, s.raiseFilter, s.raiseFilter, s.lowerThreshold, s.spoilTotal, s.startOldImage}
				for _, i := range s.rng.Perm(len(steps)) {
					steps[i]()
					s.feed()
					s.check()
				}
			})
		})
	}
}

// nextRelease builds the present code.
func (s *service) nextRelease() release {
	s.releases++
	s.code.marker = fmt.Sprint("release-", s.releases)
	kafkatest.CreateTopic(s.t, s.addrs, s.code.marker, 1, map[string]string{"retention.ms": "-1"})
	code := s.code
	code.calls = maps.Clone(code.calls)
	return code.build
}

// feed gives each store some input, and closes the open window.
func (s *service) feed() {
	s.minute += 60 + s.rng.IntN(60)
	for _, key := range []string{clockKey(0), clockKey(1)} {
		s.sale++
		s.send("in", s.minute, fmt.Sprint(key, "=", s.sale))
		hour := addToBoth(s.hours[s.openHour()], s.sale)
		if !s.code.hasBonus {
			hour.Bonus = 0
		}
		s.hours[s.openHour()] = hour
	}
	s.total += s.sale
	s.send("payments", s.minute, fmt.Sprint("ann=", s.sale))
	s.setRow("ann", 1000+s.sale)
	s.setRow(fmt.Sprint("k", s.rng.IntN(3)), 1+s.rng.Int64N(200))
	s.settle()
}

func (s *service) openHour() int { return s.minute / 60 * 60 }

func (s *service) setRow(key string, n int64) {
	s.table[key] = n
	s.send("other", s.minute, fmt.Sprint(key, "=", n))
}

func (s *service) check() {
	var hours, listed []string
	for start, sums := range s.hours {
		if start < s.openHour() {
			hours = append(hours, fmt.Sprintf("%d-%d=%d", start, start+60, sums.number()))
		}
	}
	var sum int64
	for key, n := range s.table {
		if n >= s.code.listed {
			listed = append(listed, fmt.Sprint(key, "=", n))
		}
		if n >= s.code.summed {
			sum += n
		}
	}
	s.hasRows("hours", hours...)
	s.hasRows("out", fmt.Sprint("ann=", s.total))
	s.hasRows("listed", listed...)
	s.hasRows("copied", listed...)
	s.hasRows("sums", fmt.Sprint("all=", sum))
}

// declare adds the calls of a remedy to the code.
func (s *service) declare(r remedy.Remedy) {
	for _, call := range partsOf(r)[1:] {
		switch name, _ := call.Args[0].(string); call.Kind {
		case remedy.BackfillCall:
			s.code.calls[name] = func(top *stream.Topology) { top.Backfill(name, call.Args[1].(int)) }
		case remedy.FromNowCall:
			s.code.calls[name] = func(top *stream.Topology) { top.FromNow(name, call.Args[1].(string)) }
		default:
			s.t.Fatalf("unknown remedy: %s", r.In(remedy.Go))
		}
	}
}

func (w *world) compare(r release) changeplan.Report {
	report, err := changeplan.Compare(w.t.Context(), w.job(r), "")
	require.NoError(w.t, err)
	return report
}

// remediesOf requires a refusal with one problem.
func (w *world) remediesOf(err error) []remedy.Remedy {
	w.t.Helper()
	require.ErrorIs(w.t, err, stream.ErrRefused)
	require.Len(w.t, problemsOf(err), 1, "%v", err)
	return problemsOf(err)[0].Remedies
}

func (s *service) addWindowField() {
	s.code.hasBonus = true
	_, err := s.try(s.nextRelease(), deploy.Options{})
	choices := s.remediesOf(err)
	chosen := choices[s.rng.IntN(len(choices))]
	if open := s.hours[s.openHour()]; chosen.Kind == remedy.Backfill {
		s.hours[s.openHour()] = bonusTotal{open.Sum, open.Sum}
	}
	s.declare(chosen)
	s.deploy(s.nextRelease())
}

// lengthenRetention sends a sale again after its ID has expired.
func (s *service) lengthenRetention() {
	minute, sale := s.minute, fmt.Sprint(clockKey(1), "=", s.sale)
	for s.minute <= minute+120 {
		s.feed()
	}
	s.code.retention *= 7
	next, passed := s.nextRelease(), len(s.read("unique"))
	require.Equal(s.t, releasecheck.Rolling, s.compare(next).Verdict)
	s.deploy(next)
	s.send("in", minute, sale)
	s.settle()
	require.Len(s.t, s.read("unique"), passed)
}

// lowerThreshold changes a row that the sum has never added, but would now subtract.
func (s *service) lowerThreshold() {
	s.setRow("bob", 50)
	s.settle()
	s.code.summed = 10
	s.deploy(s.nextRelease())
	s.setRow("ann", 2000)
	s.setRow("bob", 60)
	s.declare(s.remediesOf(s.run.Wait())[0])
	s.run = nil
	s.deploy(s.nextRelease())
}

// raiseFilter adds or changes the filter, and deletes a row that no longer passes it.
func (s *service) raiseFilter() {
	s.setRow("cat", s.code.listed+1)
	s.settle()
	s.code.listed += 70
	next := s.nextRelease()
	for _, caution := range s.compare(next).Cautions {
		require.Contains(s.t, s.plan(next), caution.Error())
		s.declare(caution.Remedies[0])
	}
	s.deploy(s.nextRelease())
	delete(s.table, "cat")
	s.send("other", s.minute, "cat")
}

// spoilTotal deploys a bug after retention has deleted all payments. It may be noticed only after another deployment.
func (s *service) spoilTotal() {
	s.deleteRecords("payments")
	s.code.factor = 100
	right, faulty := s.inventory().LastStarted(), s.deploy(s.nextRelease())
	backup := s.inventory().Deployed.Backup
	s.feed()
	if s.rng.IntN(2) == 0 {
		s.deploy(s.nextRelease())
	}
	s.code.factor = 1
	fixed := s.nextRelease()
	_, err := s.try(fixed.backfill("total", 1), deploy.Options{})
	require.EqualError(s.t, s.compare(fixed.backfill("total", 1)).Err(), err.Error())
	var oldest string
	for _, r := range s.remediesOf(err) {
		if r.Kind == remedy.RestoreSavepoint {
			oldest = r.Args[1].(string)
		}
	}
	require.Equal(s.t, backup, oldest, "%v", err)

	job, list := s.job(fixed), &strings.Builder{}
	job.Out = list
	require.NoError(s.t, take.Run(s.t.Context(), job, take.Request{Action: take.ActionList, Location: s.dest}))
	require.Regexp(s.t, `complete.* `+right+` +`+faulty, list.String())

	s.stopAndLeave()
	require.NoError(s.t, restore.Run(s.t.Context(), s.job(fixed), restore.Options{Savepoint: oldest, ReplayOutputs: true, Execute: true}))
	s.start(fixed)
}

// startOldImage goes back from a release with a new store, at first without a rollback.
func (s *service) startOldImage() {
	old := release(s.code.build)
	s.deploy(old.and(func(top *stream.Topology) {
		top.Stream(topic("payments")).GroupByKey().Count("count").Updates().To(topic("new"))
	}))
	s.feed()
	s.launch(old)
	s.settle()
	r := savepoint.RollbackRemedy(s.inventory().Deployed)
	o := deploy.Options{Rollback: r.Args[0].(string), Dest: r.Args[1].(string)}
	require.Contains(s.t, s.log.String(), fmt.Sprintf("streamrun deploy JOB %s --rollback %s", s.dest, o.Rollback))
	_, err := deploy.Run(s.t.Context(), s.job(old), o)
	require.NoError(s.t, err)
	kafkatest.Eventually(s.t, timeout, s.app.Ready)
}
