package flights_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/flights"
)

func TestReadRejectsInvalidCSV(t *testing.T) {
	const head = "time_hour,minute,dep_delay,origin,tailnum,carrier,flight,dest\n"
	for _, c := range []struct{ csv, wantErr string }{
		{"", "cannot read the CSV header"},
		{"time_hour,minute\n", "missing column dep_delay"},
		{head + "yesterday,1,2,EWR,N1,UA,1,IAH\n", "line 2"},
		{head + "2013-01-01T10:00:00Z,1,2,EWR\n", "wrong number of fields"},
	} {
		_, err := flights.Read(strings.NewReader(c.csv))
		require.ErrorContains(t, err, c.wantErr)
	}
	list, err := flights.Read(strings.NewReader(head +
		"2013-01-01T10:00:00Z,40,NA,JFK,N1,AA,1,MIA\n" +
		"2013-01-01T10:00:00Z,40,-3,JFK,N2,AA,2,MIA\n"))
	require.NoError(t, err)
	require.Len(t, list, 1, "canceled flights are skipped")
	require.Equal(t, "2013-01-01T10:37:00Z", list[0].Departed().Format(time.RFC3339))
}

func TestOpenErrorListsBuiltInDataSets(t *testing.T) {
	_, err := flights.Open("nothing.csv")
	require.ErrorContains(t, err, "\"month\" and \"full\"")
}
