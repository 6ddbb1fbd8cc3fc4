package explain

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/window"
)

func TestParseWindowsAgreesWithDefinition(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	r := rand.New(rand.NewPCG(1, 2))
	for _, f := range []windowdef.Fixed{
		windowdef.Tumbling(time.Hour), windowdef.Tumbling(1500 * time.Millisecond).Offset(time.Second).Grace(time.Minute),
		windowdef.Hopping(time.Hour, 7*time.Minute).Offset(time.Minute), windowdef.Calendar(windowdef.Day, berlin).Offset(-2 * time.Hour),
		windowdef.Calendar(windowdef.Week, time.UTC).Grace(time.Hour), windowdef.Calendar(windowdef.Quarter, time.FixedZone("my zone", -9000)),
		windowdef.Calendar(windowdef.Year, time.FixedZone("", 3600)).Offset(time.Hour),
	} {
		w, err := parseWindows(f.String())
		require.NoError(t, err)
		for range 200 {
			ms := r.Int64N(2e12)
			require.Equal(t, window.Millis(f.First(ms), f.EndOf(f.First(ms))), w.at(ms), "%v at %d", f, ms)
		}
	}
}

func TestParseWindowsOfOtherKinds(t *testing.T) {
	for description, want := range map[string]window.Span{
		windowdef.Cumulative(time.Second, windowdef.Tumbling(time.Minute)).Grace(time.Hour).String(): window.Millis(60_000, 63_000),
		windowdef.Cumulative(time.Hour, windowdef.Calendar(windowdef.Day, time.UTC)).String():        window.Millis(0, 3_600_000),
		windowdef.Sliding(time.Second).Grace(time.Minute).String():                                   window.Millis(61_500, 62_501),
		windowdef.Gap(time.Minute).String():                                                          window.Millis(62_500, 62_501),
	} {
		w, err := parseWindows(description)
		require.NoError(t, err)
		require.Equal(t, want, w.at(62_500), description)
	}
	for _, invalid := range []string{"tumbling", "tumbling 0s", "hopping 1s", "calendar eon UTC", "calendar day No/Where", "cumulative"} {
		_, err := parseWindows(invalid)
		require.ErrorContains(t, err, "cannot interpret", invalid)
	}
}
