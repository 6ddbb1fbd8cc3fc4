package repartition

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
)

const firstFormatRecord = "\x01\x03" + "\x00\x03\x00\xd0\x0f" + "\x01\x03\x03" + "\x02\x03\x01\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"

func TestWatermarkRecordOfFormat1(t *testing.T) {
	got, err := ParseProgress([]byte(firstFormatRecord), nil)
	require.NoError(t, err)
	require.Equal(t, ProgressRecord{Writers: []Progress{
		Unordered(eventtime.Progress{Task: 0, Tasks: 3, Watermark: 1000}),
		Unordered(eventtime.Progress{Task: 1, Tasks: 3, Watermark: eventtime.None, Idle: true}),
		Unordered(eventtime.Progress{Task: 2, Tasks: 3, Watermark: eventtime.Infinite, Idle: true}),
	}}, got)
}

func TestCorruptWatermarkRecordOfFormat1(t *testing.T) {
	corrupt := map[string]string{
		"trailing byte":   firstFormatRecord + "\x00",
		"unknown flag":    "\x01\x01\x00\x01\x06",
		"unknown writer":  "\x01\x01\x01\x01\x02",
		"too many tasks":  "\x01\x01\x00\x80\x80\x80\x80\x10\x02",
		"too few entries": "\x01\xff\xff\xff\xff\x0f",
	}
	for n := range len(firstFormatRecord) {
		corrupt[fmt.Sprint(n, " bytes")] = firstFormatRecord[:n]
	}
	for name, value := range corrupt {
		_, err := ParseProgress([]byte(value), nil)
		require.ErrorContains(t, err, "corrupt", name)
	}
}
