package windowdef_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
)

func TestFixedString(t *testing.T) {
	berlin := zone(t, "Europe/Berlin")
	for want, f := range map[string]windowdef.Fixed{
		"tumbling 1m0s":                               windowdef.Tumbling(time.Minute),
		"tumbling 1m0s offset 3s grace 30s":           windowdef.Tumbling(time.Minute).Grace(30 * time.Second).Offset(3 * time.Second),
		"tumbling 1m0s offset 57s":                    windowdef.Tumbling(time.Minute).Offset(-3 * time.Second),
		"tumbling 2s":                                 windowdef.Hopping(2*time.Second, 2*time.Second),
		"hopping 1m0s advance 10s":                    windowdef.Hopping(time.Minute, 10*time.Second),
		"hopping 1m0s advance 10s offset 1s grace 1s": windowdef.Hopping(time.Minute, 10*time.Second).Offset(11 * time.Second).Grace(time.Second),
		"calendar day Europe/Berlin":                  windowdef.Calendar(windowdef.Day, berlin),
		"calendar day Asia/Kolkata":                   windowdef.Calendar(windowdef.Day, zone(t, "Asia/Kolkata")),     // no change after 1970
		"calendar day Antarctica/Troll":               windowdef.Calendar(windowdef.Day, zone(t, "Antarctica/Troll")), // none before
		"calendar week UTC offset -24h0m0s":           windowdef.Calendar(windowdef.Week, time.UTC).Offset(-24 * time.Hour),
		"calendar month Europe/Berlin grace 1h0m0s":   windowdef.Calendar(windowdef.Month, berlin).Grace(time.Hour),
		"calendar quarter X (UTC+05:30:00)":           windowdef.Calendar(windowdef.Quarter, time.FixedZone("X", 19800)),
		"calendar year X (UTC-05:30:00)":              windowdef.Calendar(windowdef.Year, time.FixedZone("X", -19800)),
		"calendar unit(9) without zone":               windowdef.Calendar(9, nil),
	} {
		require.Equal(t, want, f.String())
	}
}

func TestFixedValidate(t *testing.T) {
	const ns = time.Nanosecond
	tumbling := windowdef.Tumbling(time.Minute)
	for _, c := range []struct {
		f    windowdef.Fixed
		want []string // a substring of each expected error; nil if valid
	}{
		{tumbling, nil},
		{tumbling.Offset(-time.Hour).Grace(time.Hour), nil},
		{windowdef.Hopping(10*ms, 3*ms), nil},
		{windowdef.Calendar(windowdef.Year, time.UTC).Offset(-time.Hour), nil},
		{windowdef.Fixed{}, []string{"size 0s"}},
		{windowdef.Tumbling(0), []string{"size 0s"}},
		{windowdef.Tumbling(-time.Second), []string{"size -1s"}},
		{windowdef.Tumbling(ns), []string{"size 0s", "size is not", "advance is not"}},
		{windowdef.Hopping(time.Second, 0), []string{"advance 0s"}},
		{windowdef.Hopping(time.Second, -ms), []string{"advance -1ms"}},
		{windowdef.Hopping(time.Second, 2*time.Second), []string{"advance 2s is greater than size 1s"}},
		{windowdef.Hopping(time.Second+ns, time.Second), []string{"size is not a whole number of milliseconds"}},
		{windowdef.Hopping(time.Second, ms+ns), []string{"advance is not a whole number of milliseconds"}},
		{tumbling.Offset(ns), []string{"offset is not"}},
		{tumbling.Grace(ms + ns), []string{"grace is not"}},
		{tumbling.Grace(ms + ns).Grace(ms), nil},
		{tumbling.Grace(-time.Second), []string{"grace period -1s is negative"}},
		{windowdef.Calendar(0, nil).Grace(-ms), []string{"unit(0)", "no time zone", "grace period -1ms"}},
		{windowdef.Calendar(6, time.UTC), []string{"unit(6)"}},
		{windowdef.Calendar(windowdef.Day, time.Local), []string{"time.Local"}},
	} {
		requireErrors(t, c.f.Validate(), c.want, c.f.String())
		require.NotPanics(t, func() { c.f.Late(c.f.Next(c.f.First(-5)), 0); c.f.Last(1 << 62) })
	}
}

// requireErrors checks that err joins exactly the wanted errors, in order, or is nil if none are wanted.
func requireErrors(t *testing.T, err error, want []string, about string) {
	t.Helper()
	if len(want) == 0 {
		require.NoError(t, err, about)
		return
	}
	require.Error(t, err, about)
	joined, ok := err.(interface{ Unwrap() []error })
	require.True(t, ok)
	errs := joined.Unwrap()
	require.Len(t, errs, len(want), "%v: %v", about, err)
	for i, got := range errs {
		require.ErrorContains(t, got, want[i])
	}
}

func TestInvalidDefinitionsHaveNoWindows(t *testing.T) {
	for _, f := range []windowdef.Fixed{{}, windowdef.Tumbling(0), windowdef.Calendar(0, time.UTC), windowdef.Calendar(windowdef.Day, nil)} {
		require.Empty(t, spans(f, 0), f.String())
		require.Empty(t, spans(f, -1_000_000), f.String())
	}
}
