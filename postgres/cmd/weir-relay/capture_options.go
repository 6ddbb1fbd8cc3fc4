package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/weirstream/weir/postgres/cdc"
)

// firstOption returns the name of a variable that is set and applies only to tables, or "".
func firstOption() string {
	for _, name := range []string{
		"CDC_TOPICS", "CDC_SNAPSHOT", "CDC_KEYLESS", "CDC_EXCLUDE_COLUMNS", "CDC_NEW_TOPIC_PARTITIONS",
		"CDC_DEBEZIUM_PREFIX", "CDC_DEBEZIUM_DECIMALS", "CDC_DEBEZIUM_TOMBSTONES", "CDC_DEBEZIUM_SKIP_TRUNCATES",
		"CDC_ACCEPT_DRIFT", "CDC_DISTINCT_KEYS",
	} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// captureOptions returns the options that the variables select, except for the topics.
func captureOptions() (o cdc.Options, err error) {
	o.Keyless, o.ExcludeColumns = listVariable("CDC_KEYLESS"), listVariable("CDC_EXCLUDE_COLUMNS")
	o.AcceptDrift, o.DistinctKeys = listVariable("CDC_ACCEPT_DRIFT"), listVariable("CDC_DISTINCT_KEYS")
	if o.NoSnapshot, err = isSetTo("CDC_SNAPSHOT", false); err != nil {
		return o, err
	}
	if text := os.Getenv("CDC_NEW_TOPIC_PARTITIONS"); text != "" {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < 1 {
			return o, fmt.Errorf("CDC_NEW_TOPIC_PARTITIONS is %q; use a positive number", text)
		}
		o.CreateTopics = &cdc.NewTopics{Partitions: int32(n)}
	}
	d := cdc.Debezium{Prefix: os.Getenv("CDC_DEBEZIUM_PREFIX"), Decimals: cdc.DecimalMode(os.Getenv("CDC_DEBEZIUM_DECIMALS"))}
	if d.Truncates, err = isSetTo("CDC_DEBEZIUM_SKIP_TRUNCATES", false); err != nil {
		return o, err
	}
	if d.NoTombstones, err = isSetTo("CDC_DEBEZIUM_TOMBSTONES", false); err != nil || d == (cdc.Debezium{}) {
		return o, err
	}
	if o.Debezium = &d; d.Prefix == "" {
		return o, errors.New("the other CDC_DEBEZIUM_* variables need CDC_DEBEZIUM_PREFIX, which selects Debezium's format")
	}
	return o, nil
}

func listVariable(name string) (entries []string) {
	for entry := range strings.SplitSeq(os.Getenv(name), ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}

func isSetTo(name string, value bool) (bool, error) {
	text := os.Getenv(name)
	enabled, err := strconv.ParseBool(text)
	if text != "" && err != nil {
		return false, fmt.Errorf("%s is %q; use true or false", name, text)
	}
	return text != "" && enabled == value, nil
}
