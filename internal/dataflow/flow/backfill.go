package flow

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/data/remedy"
)

// A Backfill tells the operators of a side run how they relate to the application that it fills. All sets hold node IDs. It is shared
// by tasks.
type Backfill struct {
	App       string // failure marks, dead letters and routes name this application, because they outlive the side run
	Runs      map[int]bool
	Copied    map[int]bool      // tables that receive their rows from the application's changelog, not from their parents
	Deployed  map[int]bool      // operators whose dead letters the application has already written
	Compacted map[string]bool   // source topics
	Staging   map[string]string // the topics that take the place of corrected sink topics, and of the logs of replaced tables
	Failures  *Failures
	History   History // of App
}

// Omits reports whether a node receives no records from its parents.
func (t *Env) Omits(node int) bool {
	return t.Backfill != nil && (!t.Backfill.Runs[node] || t.Backfill.Copied[node])
}

// SinkTopic returns the topic to which a sink writes.
func (t *Env) SinkTopic(name string) (*Topic, error) {
	if t.Backfill != nil {
		name = cmp.Or(t.Backfill.Staging[name], name)
	}
	return t.Out.Topic(name)
}

// owner returns the ID of the application that the task's results belong to.
func (t *Env) owner() string {
	if t.Backfill != nil {
		return t.Backfill.App
	}
	return t.App
}

// ownersTopic returns the name that an input topic has in the owner.
func (t *Env) ownersTopic(topic string) string {
	if rest, ok := strings.CutPrefix(topic, t.App+"-"); ok && t.Backfill != nil {
		return t.owner() + "-" + rest
	}
	return topic
}

// Failures is the set of records that have failed under a dead-letter policy in a side run, with the operators at which they did.
//
// The source topic of a dead letter that was redriven holds the record twice. If the operator has been fixed since, the original
// succeeds in the side run, and the second copy must be ignored. If the record was repaired instead, the original fails again, and the
// first copy that passes is the one that counts, so the set has entries for those too. Each entry is written to Topic in its transaction,
// from which a restarted side run loads the set. One of an aborted transaction does no harm, because its record has the same outcome again.
type Failures struct {
	Topic string

	mu   sync.Mutex
	keys map[string]bool
}

// MaxFailures limits the size of Failures.
const MaxFailures = 1_000_000

// Add adds the key of a record of Topic, and returns the size of the set.
func (f *Failures) Add(key string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.keys == nil {
		f.keys = map[string]bool{}
	}
	f.keys[key] = true
	return len(f.keys)
}

func (f *Failures) has(key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keys[key]
}

// failureKey is the same for a record and its redriven copies.
func (c *Context) failureKey(node int) string {
	if c.Source == nil {
		return fmt.Sprintf("%s %x %v", c.Env.Names[node], c.RawKey, c.Window)
	}
	return c.Env.Names[node] + " " + idOf(c.Source, "")
}

// outputKey is the failureKey of one of several outputs of a record.
func outputKey(failureKey string, s *FailureSite) string {
	if s.Part|s.Via == 0 {
		return failureKey
	}
	return fmt.Sprintln(failureKey, "output", s.Part, s.Via)
}

// headerFailedRecord holds FailedRecords with one record, as JSON, on an entry of Failures.
const headerFailedRecord = "weir.failed-record"

// FailedRecordOf returns the record that an entry of Failures stands for, if the application may have a dead letter of it.
func FailedRecordOf(entry *kgo.Record) (f FailedRecords, ok bool) {
	err := json.Unmarshal(lastValue(entry, headerFailedRecord), &f)
	return f, err == nil && len(f.Records) == 1
}

// Source identifies the source record of the result of FailedRecordOf.
func (f FailedRecords) Source() string {
	record, _, _ := strings.Cut(f.Records[0], "/")
	return f.Topic + " " + record + "/"
}

// SourcesOfLetter returns the values that FailedRecords.Source may have for a dead letter of app, whose topic may be internal or not.
func SourcesOfLetter(letter *kgo.Record, app string) (sources []string) {
	partition, _ := strconv.ParseInt(string(lastValue(letter, HeaderPartition)), 10, 32)
	if f, err := ParseFailure(lastValue(letter, HeaderRoute)); err == nil && f.App == app {
		for _, internal := range []bool{false, true} {
			record, _ := f.RecordID(int32(partition), internal)
			sources = append(sources, string(lastValue(letter, HeaderTopic))+" "+record)
		}
	}
	return sources
}

// recordFailure adds the current record to the failures of a side run. f may be nil.
func (c *Context) recordFailure(node int32, f *Failure, cause error) {
	if !slices.Contains(c.Env.failedAt, int(node)) {
		c.Env.failedAt = append(c.Env.failedAt, int(node))
	}
	key := c.failureKey(int(node))
	var headers []kgo.RecordHeader
	if f != nil && c.Env.Backfill.Deployed[int(node)] {
		topic := c.Env.ownersTopic(c.Source.Topic)
		internal := topic != c.Source.Topic
		record, output := f.RecordID(c.Source.Partition, internal)
		// The side run may compute other bytes than the application, and the other record of a pair may arrive second.
		value, _ := json.Marshal(FailedRecords{topic, f.FailureSite, []string{record + output}, internal || f.Pair != 0})
		headers = []kgo.RecordHeader{{Key: headerFailedRecord, Value: value}}
	}
	failure := &RecordError{Operator: c.Env.Names[node], Where: c.Where(), Err: cause}
	c.addFailureEntry(key, truncate(redact.Text(failure), maxError), headers...) // the deployment logs it
	if f != nil && outputKey(key, &f.FailureSite) != key {
		c.addFailureEntry(outputKey(key, &f.FailureSite), "")
	}
}

// addFailureEntry adds an entry to Failures. text describes a failure, and is empty for all but one entry of each.
func (c *Context) addFailureEntry(key, text string, headers ...kgo.RecordHeader) {
	failures := c.Env.Backfill.Failures
	topic, err := c.Env.Out.Topic(failures.Topic)
	switch {
	case err != nil:
		c.Fail(err)
	case failures.Add(key) > MaxFailures:
		c.Fail(fmt.Errorf("more than %d records have failed in the backfill; fix the cause and raise the revision number of the "+
			"backfill to run it again: %s", MaxFailures, text))
	default:
		c.Env.Out.Send(topic, 0, []byte(key), []byte(text), c.Env.Now(), headers)
	}
}

// redriveInSideRun processes the current record only if its original has failed; see Failures.
func (c *Context) redriveInSideRun(source Source, route *Route) (int64, bool) {
	failures := c.Env.Backfill.Failures
	if route.Site.Result != nil || route.Obstacle != nil { // a side run computes its own results
		return math.MinInt64, false
	}
	if c.ReplacesItsOriginal() {
		return c.follow(source, route)
	}
	for _, node := range slices.Sorted(maps.Keys(route.Path)) {
		failed := c.failureKey(node)
		passed := fmt.Sprintln(failed, route.Site.Part, route.Site.Via, route.Site.Pair)
		passedHere := fmt.Sprint(passed, c.Source.Offset)
		if route.Exact[node] || route.Start >= 0 {
			failed = outputKey(failed, &route.Site.FailureSite)
		}
		if !route.Open[node] || !failures.has(failed) || failures.has(passed) && !failures.has(passedHere) {
			continue
		}
		c.Env.failedAt = nil
		ms, accepted := c.follow(source, route)
		if c.Err == nil && !slices.Contains(c.Env.failedAt, node) && !slices.ContainsFunc(c.Env.failedAt, route.precedes) {
			c.addFailureEntry(passedHere, "")
			c.addFailureEntry(passed, "")
		}
		return ms, accepted
	}
	return math.MinInt64, false
}

// ReplacesItsOriginal reports whether a side run may not have read the original of the current, redriven record, because compaction
// removes that. Such a topic feeds only tables, which can be written twice.
func (c *Context) ReplacesItsOriginal() bool {
	return c.Env.Backfill != nil && c.Env.Backfill.Compacted[c.Source.Topic]
}

// CheckCopiedMarks fails the task if a row of a copied table has a failure mark of an operator that runs. The application will not
// retract such a row when it changes, so the side run must not add it.
func (c *Context) CheckCopiedMarks(table int, headers []kgo.RecordHeader) {
	for _, m := range c.decodeMarks(headers) {
		if node := c.markedNode(m); c.Env.Backfill.Runs[node] {
			c.Fail(fmt.Errorf("operator %s failed earlier for key %s of table %s, so the job leaves that row out, "+
				"but a backfill from the table's changelog would include it; %s",
				c.Env.Names[node], Text(c.RawKey), c.Env.Names[table], remedy.BackfillToo.In(c.Env.Language, "the table too")))
		}
	}
}

// failUnmarked fails the task because a row of a copied table would need a failure mark, which the application's row would lack.
func (c *Context) failUnmarked(table, node int, key []byte) {
	c.Fail(fmt.Errorf("operator %s failed for key %s of table %s, which the backfill only reads, so the backfill cannot mark the row as "+
		"failed; make the operator's function accept that row, or %s",
		c.Env.Names[node], Text(key), c.Env.Names[table], remedy.BackfillToo.In(c.Env.Language, "the table too")))
}
