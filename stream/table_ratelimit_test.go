package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

func TestEveryRejectsInvalidOptions(t *testing.T) {
	for want, o := range map[string]stream.UpdateOption{
		"invalid update interval 0s: must be a positive whole number of milliseconds":    stream.Every("slow", 0),
		"invalid update interval 1.5ms: must be a positive whole number of milliseconds": stream.Every("slow", 1500*time.Microsecond),
		"a name is required to identify internal topics":                                 stream.Every("", time.Second),
		`the name "towns-slow/er" contains '/'`:                                          stream.Every("towns-slow/er", time.Second),
	} {
		top := stream.New("every")
		top.Table(towns).Updates(o).To(addresses)
		_, err := top.Build(stream.Config{})
		require.ErrorContains(t, err, want)
	}
}

func TestNewestRejectsInvalidRetention(t *testing.T) {
	top := stream.New("newest")
	top.Stream(towns).Newest("times", 1500*time.Microsecond).ToTable("rows")
	_, err := top.Build(stream.Config{})
	require.ErrorContains(t, err, "invalid timestamp retention 1.5ms: must be a positive whole number of milliseconds")
}
