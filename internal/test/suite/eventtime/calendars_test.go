// These tests compare calendar windows with java.time. Starts.java generates the expected boundaries in
// starts.txt.

package eventtime

import (
	_ "embed"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the tests must not depend on the machine's zones

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/window"
)

//go:embed starts.txt
var starts string

var units = map[string]window.Unit{
	"day": window.Day, "week": window.Week, "month": window.Month, "quarter": window.Quarter, "year": window.Year,
}

func TestCalendarWindowsMatchJavaTime(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(starts), "\n")
	require.Len(t, lines, 5*4*len(units))
	for _, line := range lines {
		fields := strings.Fields(line)
		zone, err := time.LoadLocation(fields[0])
		require.NoError(t, err)
		offset, err := strconv.Atoi(fields[2])
		require.NoError(t, err)
		at, err := time.Parse(time.RFC3339, fields[3])
		require.NoError(t, err)
		f := window.Calendar(units[fields[1]], zone).Offset(time.Duration(offset) * time.Minute)
		require.NoError(t, f.Validate())
		start, name := at.UnixMilli(), strings.Join(fields[:3], " ")
		for _, minutes := range lengths(t, fields[4:]) {
			end := start + minutes*60_000
			for _, ts := range []int64{start, start + (end-start)/2, end - 1} {
				require.Equal(t, start, windowdef.Fixed(f).First(ts), "%s: the start of the window that holds %v", name, time.UnixMilli(ts).UTC())
				require.Equal(t, start, windowdef.Fixed(f).Last(ts), name)
			}
			require.Equal(t, end, windowdef.Fixed(f).EndOf(start), "%s: the end of the window from %v on", name, time.UnixMilli(start).UTC())
			require.Equal(t, end, windowdef.Fixed(f).Next(start), name)
			start = end
		}
		require.Greater(t, time.UnixMilli(start).Sub(at), 3640*24*time.Hour, "%s: ten years", name)
	}
}

// lengths decodes run-length encoded window durations, in minutes.
func lengths(t *testing.T, fields []string) (all []int64) {
	for _, field := range fields {
		times, length, several := strings.Cut(field, "*")
		if !several {
			times, length = "1", field
		}
		n, err := strconv.Atoi(times)
		require.NoError(t, err)
		minutes, err := strconv.ParseInt(length, 10, 64)
		require.NoError(t, err)
		for range n {
			all = append(all, minutes)
		}
	}
	return all
}

// starts.txt must match the output of the installed JDK.
func TestGoldenFileMatchesJavaTime(t *testing.T) {
	kafkatest.Require(t, java.Missing())
	out, err := exec.CommandContext(t.Context(), java.Tool("java"), "Starts.java").Output()
	require.NoError(t, err)
	require.Equal(t, starts, string(out), "regenerate the file with: java Starts.java >starts.txt")
}
