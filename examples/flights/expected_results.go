package flights

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// An Answer holds the parameters and the expected result of one windowed count. Answers are computed independently by
// oracle.py and stored in testdata/answers.json.
type Answer struct {
	Data         string `json:"data"`    // input file name
	Windows      string `json:"windows"` // tumbling or session
	SizeMin      int    `json:"size_min"`
	GapMin       int    `json:"gap_min"`
	GraceMin     int    `json:"grace_min"`
	BoundMin     int    `json:"bound_min"`
	Key          string `json:"key"` // grouping column
	Partitions   int    `json:"partitions"`
	PartitionKey string `json:"partition_key"` // partitioning column; "flight" is the flight number
	Tally
}

// A Tally summarizes the job's windowed output as record counts and a checksum, so that actual and expected results can
// be compared without storing every record.
type Tally struct {
	Records int64  `json:"records"` // counted or late
	Finals  int64  `json:"finals"`
	Late    int64  `json:"late"`
	Counted int64  `json:"counted"`
	SHA256  string `json:"sha256"` // of the sorted lines key,start,end,count, joined by newlines
}

// Answers returns all expected results from testdata/answers.json.
func Answers() ([]Answer, error) {
	raw, err := files.ReadFile("testdata/answers.json")
	if err != nil {
		return nil, err
	}
	var list []Answer
	if err := json.Unmarshal(raw, &list); err != nil {
		return nil, fmt.Errorf("testdata/answers.json: %w", err)
	}
	return list, nil
}

// HoursAnswer returns a summary of the expected hourly departure counts. data names the data set ("month" or "full"), and
// partitions is the partition count of the input topic, which is keyed by flight number. It returns false if
// testdata/answers.json has no result for these parameters.
func (j Job) HoursAnswer(data string, partitions int) (Tally, bool) {
	return findAnswer(Answer{
		Data: bundled[data], Windows: "tumbling", SizeMin: 60, GraceMin: minutes(j.Grace), BoundMin: minutes(j.Bound), Key: "origin",
		Partitions: partitions, PartitionKey: "flight",
	})
}

// SessionsAnswer returns a summary of the expected per-aircraft session windows. data names the data set ("month" or "full"), and
// partitions is the partition count of the input topic. It returns false if testdata/answers.json has no result for these
// parameters.
//
// No result exists for multiple partitions: an aircraft's flights then span partitions, so which flights are late depends on how
// the partitions interleave.
func (j Job) SessionsAnswer(data string, partitions int) (Tally, bool) {
	return findAnswer(Answer{
		Data: bundled[data], Windows: "session", GapMin: minutes(j.Gap), GraceMin: minutes(j.SessionGrace), BoundMin: minutes(j.Bound),
		Key: "tailnum", Partitions: partitions, PartitionKey: "flight",
	})
}

func minutes(d time.Duration) int { return int(d / time.Minute) }

func findAnswer(params Answer) (Tally, bool) {
	list, err := Answers()
	if err != nil {
		return Tally{}, false
	}
	for _, a := range list {
		t := a.Tally
		if a.Tally = (Tally{}); a == params {
			return t, true
		}
	}
	return Tally{}, false
}

// A Counter computes record counts and a checksum of the job's output, for comparison with the expected results. Add
// each output record, then call [Counter.Tally].
type Counter struct {
	lines   []string
	counted int64
	late    int64
}

// Hour adds h, the departure count of one hourly window, to the counter's totals and checksum.
func (c *Counter) Hour(h Hour) {
	c.add(h.Origin, h.Start, h.Start.Add(time.Hour), h.Flights)
}

// Session adds s, the departure count of one aircraft's session window, to the counter's totals and checksum.
func (c *Counter) Session(s Session) { c.add(s.Aircraft, s.First, s.Last, s.Flights) }

// Late counts one flight record that arrived after its window had closed.
func (c *Counter) Late() { c.late++ }

func (c *Counter) add(key string, start, end time.Time, n int64) {
	c.lines = append(c.lines, fmt.Sprintf("%s,%d,%d,%d", key, start.UnixMilli(), end.UnixMilli(), n))
	c.counted += n
}

// Tally returns the record counts and checksum of the output added to c so far.
func (c *Counter) Tally() Tally {
	lines := slices.Sorted(slices.Values(c.lines))
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return Tally{
		Records: c.counted + c.late, Finals: int64(len(lines)), Late: c.late, Counted: c.counted, SHA256: hex.EncodeToString(sum[:]),
	}
}
