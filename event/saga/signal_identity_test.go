package saga_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/stream"
)

type reviewStream = stream.Stream[string, Review]

// twoReviews runs a checkout that begins with an Await on each of two streams.
func twoReviews(t *testing.T, top *stream.Topology, first, second reviewStream) *shop {
	checkout := newCheckout()
	checkout.Steps = slices.Insert(checkout.Steps, 0,
		saga.Step[Order]{Name: "first", Do: saga.Await(first, withReview), Timeout: time.Hour},
		saga.Step[Order]{Name: "second", Do: saga.Await(second, withReview), Timeout: time.Hour})
	checkout.Run(top, top.Stream(orders, stream.OnError(stream.DeadLetter("dead")))).To(statuses)
	return newShop(t, top)
}

func byTeam(r Review) Review { return Review{r.By + " team", r.Accepted} }

func TestSignalInTwoFormsSatisfiesOneAwait(t *testing.T) {
	for name, form := range map[string]func(reviewStream) reviewStream{
		"mapped":        func(s reviewStream) reviewStream { return s.Map(byTeam) },
		"repartitioned": func(s reviewStream) reviewStream { return s.Repartition("again") },
		"both":          func(s reviewStream) reviewStream { return s.Map(byTeam).Repartition("again") },
	} {
		t.Run(name, func(t *testing.T) {
			top := stream.New("shop")
			s := twoReviews(t, top, top.Stream(reviews), form(top.Stream(reviews)))
			s.start("a", "e1")
			s.accept("risk", "")
			require.Equal(t, "pen, accepted by risk", s.status("a").Data.Item)
			require.Contains(t, string(s.deadLetter().Value), "which another Await has consumed")
			s.acceptAt("audit", "", noon.Add(time.Millisecond))
			require.Regexp(t, "^pen, accepted by risk, accepted by audit( team)?$", s.status("a").Data.Item)
			require.Contains(t, string(s.deadLetter().Value), "may be the same event")
		})
	}
}

func TestSignalInTwoFormsCountsTwiceOnlyIfItsDoubtIsRedriven(t *testing.T) {
	top := stream.New("shop")
	s := twoReviews(t, top, top.Stream(reviews), top.Stream(reviews).Map(byTeam))
	s.accept("risk", "")
	s.Sleep(25 * time.Hour)
	expired := s.ReceivedBytes("dead")
	require.Len(t, expired, 2)
	require.Contains(t, string(expired[1].Value), "may be the same event")
	s.start("a", "e1")
	s.redrive(expired[0])
	s.redrive(expired[1])
	require.Equal(t, "pen, accepted by risk", s.status("a").Data.Item)
	s.redrive(s.deadLetter())
	require.Equal(t, "pen, accepted by risk, accepted by risk team", s.status("a").Data.Item)
}

func TestSimultaneousSignalsThatMustBeDistinctAreConsumed(t *testing.T) {
	audits := stream.NewTopic("audits", reviews.Key, reviews.Value)
	for _, shareStream := range []bool{false, true} {
		top := stream.New("shop")
		first, second := top.Stream(reviews).Repartition("first"), top.Stream(audits).Repartition("second")
		if shareStream {
			first = first.Merge(second)
			second = first
		}
		s := twoReviews(t, top, first, second)
		s.start("a", "e1")
		s.accept("risk", "")
		s.Send(audits, "a", Review{"audit", true}, noon)
		require.Equal(t, "pen, accepted by risk, accepted by audit", s.status("a").Data.Item)
		require.Empty(t, s.ReceivedBytes("dead"))
	}
}

// On another cluster, a saga reads a signal from the copied reply topic, and from its source at another offset.
func TestSignalAtAnotherSourceOffsetCountsOnce(t *testing.T) {
	top := stream.New("shop")
	s := twoReviews(t, top, top.Stream(reviews), top.Stream(reviews))
	s.start("a", "e1")
	s.accept("risk", "")
	s.accept("risk", "")
	require.Equal(t, "pen, accepted by risk", s.status("a").Data.Item)
	s.redrive(s.deadLetter())
	require.Equal(t, "pen, accepted by risk, accepted by risk", s.status("a").Data.Item)
}
