package dataflow

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

func TestSavedInputLacksTheChangesOfTheFailedFunction(t *testing.T) {
	var s service
	addFee := func(v *ticket) (string, error) {
		v.Text += "+fee"
		return s.call(v.Text)
	}
	top, in := withDeadLetters()
	tickets := numbered(in, "numbers", same).Map(func(v string) *ticket { return &ticket{Text: v} })
	tickets.TryMap(addFee).To(out)
	tickets.MapAsync(1, func(_ context.Context, v *ticket) (string, error) { return addFee(v) }).To(out)
	d := streamtest.New(t, top, streamtest.Partitions(1))
	d.Send(left, "k", "a!", at(1))
	s.fixed = true
	sendLetters(d, openLetters(d))
	require.Equal(t, []string{"a!#1+fee", "a!#1+fee"}, d.Values(out))
}

func TestSavedInputDoesNotGrowWithEachRedrive(t *testing.T) {
	var s service
	d := streamtest.New(t, wrapping(&s, same, same), streamtest.Partitions(1), streamtest.MaxMessageBytes(2<<10))
	d.Send(left, "k", "a!", at(1))
	for range 50 {
		sendLetters(d, openLetters(d))
	}
	s.fixed = true
	sendLetters(d, openLetters(d))
	got := d.Received(out)
	require.Len(t, got, 1)
	require.Equal(t, []any{"k", "a!#1", at(1).UnixMilli()}, []any{got[0].Key, got[0].Value, got[0].Time.UnixMilli()})
}

func TestSavedInputOutranksTheStackTrace(t *testing.T) {
	crash := func(string) string { panic(strings.Repeat("e", 3000)) }
	d := streamtest.New(t, wrapping(&service{}, same, crash), streamtest.Partitions(1), streamtest.MaxMessageBytes(4<<10))
	d.Send(left, "k", strings.Repeat("a", 1000), at(1))
	require.Empty(t, openLetters(d)[0].Doubt())
}
