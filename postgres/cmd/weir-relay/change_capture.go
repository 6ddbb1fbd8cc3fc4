package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/stream"
)

// captureSource returns the source that the CDC_* variables describe, and completes cfg. It returns nil if none of them is set.
func captureSource(cfg *stream.Config) (stream.Source, error) {
	slot, publication, dsn := os.Getenv("CDC_SLOT"), os.Getenv("CDC_PUBLICATION"), os.Getenv("DATABASE_URL")
	topics, deadLetters := os.Getenv("CDC_TOPICS"), os.Getenv("CDC_DEAD_LETTER_TOPIC")
	option := firstOption()
	switch {
	case slot+publication+option+deadLetters == "":
		return nil, nil
	case slot == "":
		return nil, errors.New("change data capture needs the name of a replication slot: set CDC_SLOT, as in CDC_SLOT=shop")
	case publication == "" && option != "":
		return nil, errors.New(option + " needs CDC_PUBLICATION; without it, the relay publishes the outbox, whose events name their topics")
	}
	cfg.ID = cmp.Or(cfg.ID, slot)
	if deadLetters != "" {
		cfg.OnError = stream.DeadLetter(deadLetters)
	}
	if publication == "" {
		return cdc.Outbox(dsn, slot), nil
	}
	options, err := captureOptions()
	if err != nil {
		return nil, err
	}
	if options.Debezium != nil && topics == "" {
		return cdc.TablesWith(dsn, slot, publication, options), nil
	}
	topic, listed, err := parseTopics(topics)
	if err != nil {
		return nil, fmt.Errorf("CDC_TOPICS: %w; an example is public.orders=orders,public.audit=,db.{schema}.{table}", err)
	}
	checked := &checkedTopics{listed: listed, seen: map[string]bool{}}
	options.Topic = func(table string) string {
		if slices.Contains(listed, table) {
			checked.seen[table] = true
		}
		return topic(table)
	}
	checked.Source = cdc.TablesWith(dsn, slot, publication, options)
	checked.LagReporter = checked.Source.(stream.LagReporter)
	return checked, nil
}

// checkedTopics reports entries of CDC_TOPICS that match no table. A mistyped exclusion would otherwise publish its table.
type checkedTopics struct {
	stream.Source
	stream.LagReporter
	listed []string
	seen   map[string]bool // the listed tables whose topics the source has asked for
}

// Open fails at the first start. Later it only warns, because a listed table may have been dropped.
func (c *checkedTopics) Open(ctx context.Context, position []byte) error {
	clear(c.seen)
	if err := c.Source.Open(ctx, position); err != nil {
		return err
	}
	unknown := slices.DeleteFunc(slices.Clone(c.listed), func(table string) bool { return c.seen[table] })
	switch {
	case len(unknown) == 0:
	case len(position) == 0:
		return stream.Permanent(fmt.Errorf("CDC_TOPICS lists %s, which the publication does not include "+
			"(the replication slot exists, and retains WAL until the relay runs)"+remedy.List(
			"correct the entry",
			"remove it",
		), strings.Join(unknown, ", ")))
	default:
		stream.IngestLogger(ctx).Warn("CDC_TOPICS lists tables that the publication does not include; the relay continues and "+
			"ignores those entries, so correct them if they are mistyped, or remove them if the tables were dropped", "tables", unknown)
	}
	return nil
}

// parseTopics parses a comma-separated list. An entry is TABLE=TOPIC, TABLE= to ignore the table, or the pattern for all other tables.
func parseTopics(list string) (_ func(table string) string, listed []string, _ error) {
	topics, pattern := map[string]string{}, ""
	for entry := range strings.SplitSeq(list, ",") {
		table, topic, named := strings.Cut(entry, "=")
		table, topic = strings.TrimSpace(table), strings.TrimSpace(topic)
		_, repeated := topics[table]
		switch {
		case !named && table == "":
		case !named && pattern != "":
			return nil, nil, fmt.Errorf("%q and %q are both patterns", pattern, table)
		case !named && (!strings.Contains(table, "{table}") || strings.ContainsAny(expand(table, "a.b"), "{}")):
			return nil, nil, fmt.Errorf("the pattern %q must contain {table}, and no placeholder other than that and {schema}", table)
		case !named:
			pattern = table
		case !strings.Contains(table, "."):
			return nil, nil, fmt.Errorf("table %q lacks its schema", table)
		case repeated:
			return nil, nil, fmt.Errorf("table %s is listed twice", table)
		default:
			topics[table] = topic
		}
	}
	return func(table string) string {
		if topic, ok := topics[table]; ok {
			return topic
		}
		return expand(cmp.Or(pattern, "{schema}.{table}"), table)
	}, slices.Sorted(maps.Keys(topics)), nil
}

func expand(pattern, qualified string) string {
	schema, table, _ := strings.Cut(qualified, ".")
	return strings.NewReplacer("{schema}", schema, "{table}", table).Replace(pattern)
}
