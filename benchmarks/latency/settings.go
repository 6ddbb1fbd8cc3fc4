package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

const (
	maxRate    = 200_000    // records per second; the sender would not keep its schedule at more
	maxBacklog = 50_000_000 // records, which take 16 bytes each in this process
)

// settings holds the command-line flags.
type settings struct {
	cases       []benchCase
	systems     []string
	reps, nodes int

	samples, records                            int
	quiet, settle, steady, warmUp, brokerWarmUp time.Duration

	memoryMiB  int64
	baseCommit string
	profileDir string
}

func parseSettings(flags *flag.FlagSet, args []string) (s settings, err error) {
	only := flags.String("only", "", "comma-separated default cases, or parts of their names such as map-10ms or backlog:\n"+
		strings.Join(caseNames(), "\n"))
	sys := flags.String("sys", "weir,kstreams,floor", "comma-separated systems")
	jobName := flags.String("job", mapJob.name, "with -rate: map, count or saga")
	interval := flags.Duration("commit-interval", 100*time.Millisecond, "with -rate: the commit interval")
	rates := flags.String("rate", "", "instead of the default cases, measure these comma-separated records per second, or backlog")
	roundTrips := flags.String("rtt", "", "with -rate: comma-separated round-trip times of the delay proxy; no proxy if empty")
	flags.IntVar(&s.reps, "reps", 3, "number of repetitions of each run")
	flags.IntVar(&s.nodes, "nodes", 1, "number of brokers, from 1 to 9; topics have one replica per broker, up to 3")
	flags.IntVar(&s.samples, "samples", 30, "minimum number of measured records, for which a low rate runs longer than -steady")
	flags.IntVar(&s.records, "n", 2_500_000, "records in a backlog")
	flags.DurationVar(&s.quiet, "quiet", 2200*time.Millisecond, "time without input before each load")
	flags.DurationVar(&s.settle, "settle", 2500*time.Millisecond, "unmeasured time at the start of a dense load")
	flags.DurationVar(&s.steady, "steady", 4*time.Second, "measured time at each rate")
	flags.DurationVar(&s.warmUp, "warmup", 10*time.Second, "time at a high rate that warms up a JVM; a Go job gets a tenth")
	flags.DurationVar(&s.brokerWarmUp, "broker-warmup", 30*time.Second, "time for which the brokers are warmed up")
	flags.Int64Var(&s.memoryMiB, "memory", 512, "Weir's MemoryLimit and the JVM's heap, in `MiB`")
	flags.StringVar(&s.baseCommit, "weir-commit", "", "also measure Weir at this Git `commit`, as the system weir-base")
	flags.StringVar(&s.profileDir, "cpuprofile", "", "existing `directory` for a CPU profile of each load of a Go job")
	if err := flags.Parse(args); err != nil {
		return s, err
	}
	if flags.NArg() > 0 {
		return s, fmt.Errorf("unknown argument %q", flags.Arg(0))
	}
	if s.systems = measure.List(*sys); s.baseCommit != "" && !slices.Contains(s.systems, weirBase) {
		s.systems = slices.Insert(s.systems, slices.Index(s.systems, weir)+1, weirBase)
	}
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	switch {
	case given["rate"] && given["only"]:
		err = errors.New("-rate and -only exclude each other")
	case given["rate"]:
		s.cases, err = parseCases(*jobName, *interval, measure.List(*rates), measure.List(*roundTrips))
	case given["job"] || given["commit-interval"] || given["rtt"]:
		err = errors.New("-job, -commit-interval and -rtt need -rate; select default cases with -only")
	default:
		s.cases, err = selectCases(measure.List(*only))
	}
	if err != nil {
		return s, err
	}
	return s, errors.Join(measure.Among("system", systems, s.systems...), s.check())
}

func caseNames() (names []string) {
	for _, c := range defaultCases {
		names = append(names, c.String())
	}
	return names
}

func selectCases(patterns []string) ([]benchCase, error) {
	for _, pattern := range patterns {
		if !slices.ContainsFunc(defaultCases, func(c benchCase) bool { return c.matches(pattern) }) {
			return nil, measure.Among("case", caseNames(), pattern)
		}
	}
	return slices.DeleteFunc(slices.Clone(defaultCases), func(c benchCase) bool {
		return len(patterns) > 0 && !slices.ContainsFunc(patterns, c.matches)
	}), nil
}

// parseCases returns a case for each rate and round trip.
func parseCases(jobName string, interval time.Duration, rateTexts, roundTrips []string) (cases []benchCase, err error) {
	if err := measure.Among("job", slices.Sorted(maps.Keys(jobs)), jobName); err != nil {
		return nil, err
	}
	if interval < time.Millisecond || interval%time.Millisecond != 0 {
		return nil, errors.New("-commit-interval must be a positive number of whole milliseconds, as in Kafka Streams")
	}
	var rates []int
	for _, text := range rateTexts {
		rate, err := strconv.Atoi(text)
		if text == "backlog" && jobName == mapJob.name {
			rate = backlog
		} else if err != nil || rate < 1 || rate > maxRate {
			return nil, fmt.Errorf("unknown rate %q; use 1 to %d records per second or, for the job map, backlog", text, maxRate)
		}
		rates = append(rates, rate)
	}
	if len(roundTrips) == 0 {
		return casesOf(setup{jobs[jobName], interval, direct}, rates...), nil
	}
	for _, text := range roundTrips {
		roundTrip, err := time.ParseDuration(text)
		if err != nil || roundTrip < 0 || roundTrip%time.Millisecond != 0 {
			return nil, fmt.Errorf("unknown round trip %q; use whole milliseconds, such as 0 or 20ms", text)
		}
		cases = append(cases, casesOf(setup{jobs[jobName], interval, roundTrip}, rates...)...)
	}
	return cases, nil
}

func (s settings) check() error {
	switch {
	case slices.Contains(s.systems, weirBase) && s.baseCommit == "":
		return errors.New("the system weir-base needs -weir-commit")
	case s.nodes < 1 || s.nodes > 9:
		return errors.New("-nodes must be from 1 to 9")
	case min(s.reps, s.samples) < 1 || s.steady <= 0 || s.memoryMiB < 1:
		return errors.New("-reps, -samples, -steady and -memory must be positive")
	case s.records < 1000 || s.records > maxBacklog:
		return fmt.Errorf("-n must be from 1000 to %d", maxBacklog)
	case min(s.quiet, s.settle, s.warmUp, s.brokerWarmUp) < 0:
		return errors.New("-quiet, -settle, -warmup and -broker-warmup must not be negative")
	case len(plan(s.cases, s.systems)) == 0:
		return errors.New("none of the systems runs any of the cases: kstreams has no saga, and floor no backlog")
	}
	return nil
}
