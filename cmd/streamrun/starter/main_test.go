package main

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/streamtest"
)

func TestHourlyTotalSurvivesCrash(t *testing.T) {
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	d := streamtest.New(t, topology())
	order := func(cents int64, after time.Duration) {
		at := noon.Add(after)
		d.Send(orders, "ann", Order{Customer: "ann", Cents: cents, At: at}, at)
	}
	order(1200, 10*time.Minute)
	d.Crash() // discards memory and recovers from the last commit
	order(300, 58*time.Minute)
	order(900, 66*time.Minute) // closes the first hour

	want := []Total{{Hour: noon, Cents: 1500}}
	if got := d.Values(totals); !slices.Equal(got, want) {
		t.Errorf("totals: got %v, want %v", got, want)
	}
}
