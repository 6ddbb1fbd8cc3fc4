package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func parse(args string) (settings, error) {
	return parseSettings(flag.NewFlagSet("", flag.ContinueOnError), strings.Fields(args))
}

func TestRatesOfOneSetupShareAProcess(t *testing.T) {
	for args, want := range map[string][]string{
		"-only map-10ms,saga": {
			"weir map-10ms [1000 100]", "kstreams map-10ms [1000 100]", "floor map-1ms [1000 100 10]", "weir saga-10ms [10]",
		},
		"-only map-100ms-100 -sys weir -weir-commit HEAD": {"weir map-100ms [100]", "weir-base map-100ms [100]"},
		"-job count -rate 5,50 -rtt 2ms -sys weir,floor":  {"weir count-100ms-rtt2ms [50 5]", "floor map-1ms-rtt2ms [50 5]"},
	} {
		s, err := parse(args)
		require.NoError(t, err, args)
		var got []string
		for _, p := range plan(s.cases, s.systems) {
			got = append(got, fmt.Sprint(p.system, " ", p.setup, p.rates))
		}
		require.Equal(t, want, got, args)
	}
}

func TestInvalidFlagsAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"-only map-1":                    "unknown case",
		"-sys flink":                     "unknown system",
		"-sys weir-base":                 "needs -weir-commit",
		"-job count":                     "need -rate",
		"-rate 5 -only map":              "exclude each other",
		"-rate 0":                        "unknown rate",
		"-rate backlog -job saga":        "unknown rate",
		"-rate 5 -rtt -1ms":              "unknown round trip",
		"-rate 5 -commit-interval 500us": "whole milliseconds",
		"-only saga -sys kstreams":       "none of the systems",
	} {
		_, err := parse(args)
		require.ErrorContains(t, err, want, args)
	}
}

func TestTransactionsAreCountedAcrossANewProducerID(t *testing.T) {
	before := kadm.DescribedTransactions{"a": {ProducerID: 1, ProducerEpoch: 10}, "b": {ProducerID: 2, ProducerEpoch: 32766}}
	after := kadm.DescribedTransactions{"a": {ProducerID: 1, ProducerEpoch: 15}, "b": {ProducerID: 3, ProducerEpoch: 2}}
	require.Equal(t, 5+3, transactionsBetween(before, after))
}

func TestKafkaStreamsJobsCompileWithTheSharedJars(t *testing.T) {
	kafkatest.Require(t, java.Missing())
	shared, err := os.ReadFile("../kstreams/pom.xml")
	require.NoError(t, err)
	own, err := kstreamsSource.ReadFile("kstreams/pom.xml")
	require.NoError(t, err)
	require.Equal(t, string(shared), string(own), "the content of pom.xml is the key of the jar cache")
	_, err = buildJava(t.Context())
	require.NoError(t, err)
}
