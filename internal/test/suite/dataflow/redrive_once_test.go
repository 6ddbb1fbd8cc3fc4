package dataflow

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// A numberer appends to each value how often its key has had it.
type numberer struct {
	seen  *state.Value[string]
	check func(string) string
}

func (p numberer) Process(ctx *stream.Context[string], r record) error {
	seen, _ := p.seen.Get()
	entry := "[" + r.Value + "]"
	p.seen.Set(seen + entry)
	ctx.Emit(fmt.Sprint(p.check(r.Value), "#", strings.Count(seen, entry)+1))
	return nil
}

func numbered(in records, name string, check func(string) string) records {
	return in.Process(name, func(op *stream.Operator) numberer { return numberer{op.Value[string]("seen"), check} })
}

// openLetters returns the dead letters since the last call.
func openLetters(d *streamtest.Driver) (letters []*dlq.Letter) {
	for _, r := range d.ReceivedBytes(dead.Name) {
		letters = append(letters, dlq.Parse(&kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers}))
	}
	return letters
}

// nullable is a key serde that writes the empty string as null.
type nullable struct{ serde.Serde[string] }

func (nullable) Append(_ []byte, k string) ([]byte, error) { return append([]byte(nil), k...), nil }

// sendLetters sends the records that streamrun would write, if it knew no partitioner.
func sendLetters(d *streamtest.Driver, letters []*dlq.Letter) {
	for _, l := range letters {
		r := l.Record(dead.Name)
		if f, _ := flow.ParseFailure([]byte(l.Route)); f.To != nil {
			r.Partition = *f.To
		}
		to := newTopic(r.Topic)
		to.Key = nullable{to.Key}
		d.SendRecord(to, record{
			Key: string(r.Key), Value: string(r.Value), Deleted: r.Value == nil, Time: r.Timestamp, Headers: r.Headers,
			Origin: stream.Origin{Topic: r.Topic, Partition: r.Partition},
		})
	}
}

func TestRedriveAroundWindows(t *testing.T) {
	hours := window.Hopping(2*time.Hour, time.Hour)
	lower := strings.ToLower
	for name, test := range map[string]struct {
		build        func(*buggyJob) records
		script, want string
	}{
		"rows of hopping windows": {func(j *buggyJob) records {
			rows := stream.ByWindow(j.left.GroupByKey().Windowed(hours).Reduce("sums", inner))
			return rows.Map(j.check).Updates().SelectKey(same)
		}, "k=X redrive fix redrive k=b", "X X X+b X+b"},
		"joined rows": {func(j *buggyJob) records {
			l := stream.ByWindow(j.left.GroupByKey().Windowed(hours).Reduce("l", inner))
			r := stream.ByWindow(j.right.GroupByKey().Windowed(hours).Reduce("r", inner))
			return l.Map(j.check).Join(r, inner).Updates().SelectKey(same)
		}, "k=X fix >k=r redrive", "X+r X+r"},
		"merged with the updates of a window": {func(j *buggyJob) records {
			sums := j.left.GroupByKey().Windowed(hours).Reduce("sums", inner).Updates()
			return j.left.Merge(sums.MapRecord(func(r record) string { return lower(r.Value) })).Map(j.check)
		}, "k=X fix redrive", "x x X"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, test.want, strings.Join(new(buggyJob).run(t, test.build, test.script), " "))
		})
	}
}

func TestRedriveOfALateRecord(t *testing.T) {
	var s service
	top, in := withDeadLetters()
	in.To(audit)
	windows := in.GroupByKey().Windowed(window.Tumbling(time.Second))
	windows.Reduce("sums", inner).Final().MapRecord(func(r record) string { return r.Value }).To(third)
	windows.Late().TryMap(s.call).To(out)
	d := streamtest.New(t, top, streamtest.Partitions(1))
	d.Send(left, "k", "a", at(3_600_000))
	d.Send(left, "k", "b!", at(1))
	s.fixed = true
	sendLetters(d, openLetters(d))
	require.Equal(t, []string{"b!"}, d.Values(out))
}

// wrapping returns a job that passes the output of a processor to a service as a T.
func wrapping[T any](s *service, wrap func(string) T, unwrap func(T) string) *stream.Topology {
	top, in := withDeadLetters()
	numbered(in, "numbers", same).Map(wrap).TryMap(func(v T) (string, error) { return s.call(unwrap(v)) }).To(out)
	return top
}

type (
	ticket struct {
		Text string
		Due  time.Time
	}
	renamedTicket struct{ Title string }
)

// errorSerde encodes a type that has no default serde.
type errorSerde struct{}

func (errorSerde) Append(dst []byte, v error) ([]byte, error) { return append(dst, v.Error()...), nil }
func (errorSerde) Decode(src []byte) (error, error)           { return errors.New(string(src)), nil }

func TestRedriveAfterAProcessor(t *testing.T) {
	type job = func(*service) *stream.Topology
	plain := func(s *service) *stream.Topology { return wrapping(s, same, same) }
	opaque := func(s *service) *stream.Topology { return wrapping(s, errors.New, error.Error) }
	tickets := func(s *service) *stream.Topology {
		due := at(0).In(time.FixedZone("", 3600))
		return wrapping(s, func(v string) *ticket { return &ticket{v, due} }, func(v *ticket) string { return v.Text + v.Due.Format("@15") })
	}
	for name, test := range map[string]struct {
		before, after     job
		edit, doubt, want string
	}{
		"struct": {before: tickets, want: "a!#1@01"},
		"registered serde": {want: "a!#1", before: func(s *service) *stream.Topology {
			top := opaque(s)
			top.Use(serde.Serde[error](errorSerde{}))
			return top
		}},
		"renamed processor and a new sink": {before: plain, want: "a!#1", after: func(s *service) *stream.Topology {
			top, in := withDeadLetters()
			top.Renamed("numbers", "counter")
			called := numbered(in, "counter", same).TryMap(s.call)
			called.To(out)
			called.To(audit)
			return top
		}},
		"no serde": {before: opaque, doubt: "numbers would apply the record again", want: "a!#2"},
		"edited":   {before: plain, edit: "b", doubt: "the dead letter was edited", want: "b#1"},
		"too large": {doubt: "numbers would apply the record again", want: "a!#2", before: func(s *service) *stream.Topology {
			return wrapping(s, func(v string) string { return v + strings.Repeat(" ", 8<<10) }, strings.TrimSpace)
		}},
		"renamed field": {before: tickets, doubt: "was removed or renamed", want: "a!#2", after: func(s *service) *stream.Topology {
			return wrapping(s, func(v string) *renamedTicket { return &renamedTicket{v} }, func(v *renamedTicket) string { return v.Title })
		}},
		"replaced operator": {before: plain, doubt: "was replaced", want: "a!#2", after: func(*service) *stream.Topology {
			top, in := withDeadLetters()
			numbered(in, "numbers", same).To(out)
			return top
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var s service
			d := streamtest.New(t, test.before(&s), streamtest.Partitions(1), streamtest.MaxMessageBytes(8<<10))
			d.Send(left, "k", "a!", at(1))
			letters := openLetters(d)
			s.fixed = true
			if test.edit != "" {
				letters[0].Value = []byte(test.edit)
			}
			if test.after != nil {
				d.Restore(test.after(&s))
			} else {
				require.Equal(t, test.doubt != "", letters[0].Doubt() != "", "the dead letter itself shows the doubt")
			}
			sendLetters(d, letters)
			if test.doubt != "" {
				require.Empty(t, d.Values(out))
				letters = openLetters(d)
				require.Contains(t, letters[0].Doubt(), test.doubt)
				letters[0].Force()
				sendLetters(d, letters)
			}
			require.Equal(t, []string{test.want}, d.Values(out))
			require.Empty(t, openLetters(d))
		})
	}
}

func TestRedriveAfterASinkWasRenamed(t *testing.T) {
	d := streamtest.New(t, paymentJob(&service{}), streamtest.Partitions(1))
	d.Send(left, "k", "a!", at(1))
	top, in := withDeadLetters()
	fixed := &service{fixed: true}
	in.Map(same).Map(same).TryMap(fixed.call).To(audit)
	dedup(in).TryMap(fixed.call).To(third)
	d.Restore(top)
	sendLetters(d, openLetters(d))
	require.Equal(t, []string{"a!"}, d.Values(third))
	require.Equal(t, []string{"a!"}, d.Values(audit))
}

func TestRedriveThatFailsOnTheWayKeepsItsRoute(t *testing.T) {
	early, late := service{fixed: true}, service{}
	top, in := withDeadLetters()
	parts := in.FlatMap(words).TryMap(early.call).FlatMap(words)
	parts.To(audit)
	parts.TryMap(late.call).To(out)
	d := streamtest.New(t, top, streamtest.Partitions(1))
	d.Send(left, "k", "a b!", at(1))
	early.fixed, late.fixed = false, true
	sendLetters(d, openLetters(d))
	early.fixed = true
	sendLetters(d, openLetters(d))
	require.Equal(t, []string{"a", "b!"}, d.Values(out))
	require.Equal(t, []string{"a", "b!"}, d.Values(audit))
}
