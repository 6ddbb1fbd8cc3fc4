package event_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

type (
	texts = stream.Stream[string, string]
	text  = stream.Record[string, string]
)

var (
	baskets  = stream.NewTopic("baskets", serde.String, serde.String)
	items    = stream.NewTopic("items", serde.String, serde.String)
	itemsTag = stream.NewTag[string]("items")
)

// A splitter emits each word with emit.
type splitter struct {
	emit func(ctx *stream.Context[string], word string)
}

func (p splitter) Process(ctx *stream.Context[string], r text) error {
	for word := range strings.FieldsSeq(r.Value) {
		p.emit(ctx, word)
	}
	return nil
}

func split(s texts, emit func(*stream.Context[string], string)) texts {
	return s.Process("split", func(*stream.Operator) splitter { return splitter{emit} })
}

func outputIDs(t *testing.T, build func(texts) texts, value string, headers stream.Headers) (ids []string) {
	top := stream.New("shop")
	build(top.Stream(baskets)).To(items)
	d := streamtest.New(t, top)
	d.SendRecord(baskets, text{Key: "ann", Value: value, Time: time.UnixMilli(1), Headers: headers})
	for _, r := range d.Received(items) {
		m, _ := event.Read(r.Headers)
		ids = append(ids, m.ID)
	}
	return ids
}

func TestSeveralOutputsOfOneEventHaveTheirOwnIDs(t *testing.T) {
	parent := event.Meta{ID: "17", Tenant: "acme"}
	for name, build := range map[string]func(texts) texts{
		"FlatMap": func(s texts) texts { return s.FlatMap(strings.FieldsSeq) },
		"Emit":    func(s texts) texts { return split(s, (*stream.Context[string]).Emit) },
		"EmitTo": func(s texts) texts {
			return split(s, func(ctx *stream.Context[string], word string) { ctx.EmitTo(itemsTag, word) }).Side(itemsTag)
		},
	} {
		maker := "split"
		if name == "FlatMap" {
			maker = ""
		}
		children := []string{parent.Child(maker, 0).ID, parent.Child(maker, 1).ID, parent.Child(maker, 2).ID}
		require.Equal(t, children, outputIDs(t, build, "tea tea jam", parent.Headers()), name)
		require.Equal(t, children, outputIDs(t, build, "tea tea jam", parent.CloudEvents()), name)
		require.Equal(t, []string{"17"}, outputIDs(t, build, "tea", parent.Headers()), name)
		require.Equal(t, []string{"", ""}, outputIDs(t, build, "tea jam", nil), name)
	}
}

func distinct(ids []string) int { return len(slices.Compact(slices.Sorted(slices.Values(ids)))) }

func TestBranchesOfOneEventHaveTheirOwnIDs(t *testing.T) {
	for name, branch := range map[string]func(s texts, name string) texts{
		"processors": func(s texts, name string) texts {
			return s.Process(name, func(*stream.Operator) splitter { return splitter{(*stream.Context[string]).Emit} })
		},
		"FlatMaps with an envelope": func(s texts, name string) texts {
			return s.SetHeaders(func(r text) stream.Headers {
				parent, _ := event.Read(r.Headers)
				return parent.Child(name, 0).Replace(r.Headers)
			}).FlatMap(strings.FieldsSeq)
		},
	} {
		ids := func(first, second string) []string {
			build := func(s texts) texts { return branch(s, first).Merge(branch(s, second)) }
			return outputIDs(t, build, "tea jam", event.Meta{ID: "17"}.Headers())
		}
		require.Equal(t, 4, distinct(ids("items", "fees")), name)
		require.ElementsMatch(t, ids("items", "fees"), ids("fees", "items"), name)
	}
}

func TestResultsOfAJoinHaveTheirOwnIDs(t *testing.T) {
	offers := stream.NewTopic("offers", serde.String, serde.String)
	record := func(value, id string) text {
		r := text{Key: "ann", Value: value, Time: time.UnixMilli(1)}
		if id != "" {
			r.Headers = event.Meta{ID: id, Tenant: "acme"}.Headers()
		}
		return r
	}
	ids := func(name string, leftAt int, partners []text) (ids []string) {
		top, inOrder := stream.New("shop"), stream.Watermarks(watermark.Bounded(time.Second))
		top.Stream(baskets, inOrder).Join(name, top.Stream(offers, inOrder), join.Within(time.Hour), func(a, b string) string { return a + b }).
			To(items)
		d := streamtest.New(t, top)
		for _, r := range partners[:leftAt] {
			d.SendRecord(offers, r)
		}
		d.SendRecord(baskets, record("tea", "17"))
		for _, r := range partners[leftAt:] {
			d.SendRecord(offers, r)
		}
		for _, r := range d.Received(items) {
			m, _ := event.Read(r.Headers)
			ids = append(ids, m.ID)
		}
		require.Len(t, ids, len(partners))
		return ids
	}
	for _, partners := range [][]text{ // the third is a duplicate of the first
		{record("jam", "1"), record("jam", "2"), record("jam", "1")},
		{record("jam", ""), record("bun", ""), record("jam", "")},
	} {
		want := ids("offered", 0, partners)
		require.Equal(t, 2, distinct(want))
		require.Equal(t, want[0], want[2])
		require.Equal(t, want, ids("offered", 3, partners), "the order of arrival is irrelevant")
		require.Equal(t, 4, distinct(append(want, ids("other", 1, partners)...)))
	}
}

func TestProcessorKeepsTheIDsThatItSets(t *testing.T) {
	build := func(s texts) texts {
		return split(s, func(ctx *stream.Context[string], word string) {
			ctx.SetHeaders(event.Meta{ID: word}.Headers())
			ctx.Emit(word)
		})
	}
	require.Equal(t, []string{"tea", "jam"}, outputIDs(t, build, "tea jam", event.Meta{ID: "17"}.Headers()))
}

// Services remember these keys across upgrades. No IDs are derived in a header with another name.
func TestOutputIDsDoNotAffectIdempotencyKeys(t *testing.T) {
	keysWith := func(header string) (keys []string) {
		call := func(ctx context.Context, _ string) (string, error) { return stream.IdempotencyKey(ctx), nil }
		top := stream.New("shop")
		words := top.Stream(baskets, stream.EventID(header)).FlatMap(strings.FieldsSeq)
		words.MapAsync(1, call).To(items)
		words.Repartition("again").MapAsync(1, call).To(items)
		d := streamtest.New(t, top)
		d.SendRecord(baskets, text{Key: "ann", Value: "tea jam", Time: time.UnixMilli(1), Headers: stream.Headers{}.With(header, []byte("17"))})
		return d.Values(items)
	}
	keys := keysWith(event.IDHeader)
	require.Len(t, keys, 4)
	require.ElementsMatch(t, keysWith("order-id"), keys)
}
