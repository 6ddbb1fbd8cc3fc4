package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzTopicList(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		topicOf, listed, err := parseTopics(string(data))
		if err != nil {
			return
		}
		var entries []string
		for _, table := range listed {
			entries = append(entries, table+"="+topicOf(table))
		}
		topicAgain, listedAgain, err := parseTopics(strings.Join(entries, ","))
		require.NoError(t, err)
		require.Equal(t, listed, listedAgain)
		for _, table := range listed {
			require.Equal(t, topicOf(table), topicAgain(table))
		}
	}, []byte("public.orders = orders, public.audit=, db.{schema}.{table}"))
}
