package cdc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/runtime/ingest"
)

// The views of a SQL job must equal their queries while it is ready, so its source reports each reason why a topic may differ from its
// table as a problem: a copy, a repair or a warning.

// publishProblems passes the problems of the last report to Ingest.
func (f *tablesFeed) publishProblems(ctx context.Context) {
	problems := f.lastProblems
	if f.host != nil {
		problems = slices.Clone(problems)
		for _, problem := range f.lastProblems {
			if ingest.IsWarning(problem) {
				problems = append(problems, errors.New(problem.Error()))
			}
		}
		if err := f.unfinishedTopic(); err != nil {
			problems = append(problems, ingest.Unfinished{Err: err})
		}
	}
	ingest.HostOf(ctx).Report(problems)
}

// unfinishedTopic describes one of the topics that are being copied or repaired, or returns nil.
func (f *tablesFeed) unfinishedTopic() error {
	if len(f.waiting)+len(f.pos.Drifts) == 0 {
		return nil
	}
	for _, t := range f.knownTables() {
		if d, exists := f.pos.Drifts[t.topic]; exists {
			return fmt.Errorf("table %s is being copied again into topic %s, because %s", t.Name, t.topic, d.Cause)
		}
		if f.waiting[t.OID] != nil {
			return fmt.Errorf("table %s is being copied into topic %s", t.Name, t.topic)
		}
	}
	return nil
}

// checkNewTopics refuses a topic that has records although the source has never had it. Their rows would stay in the views, and the
// capture of another job would replace rows with ones that have only its own columns.
func (s *source) checkNewTopics(ctx context.Context, p tablehooks.Progress) error {
	cluster, ok := p.(ingest.Progress)
	if !ok {
		return nil
	}
	var written []string
	for _, topic := range slices.Sorted(slices.Values(s.host.Topics)) {
		cluster.Topics = []string{topic}
		if isEmpty, err := cluster.IsEmpty(ctx); err != nil {
			return err
		} else if !isEmpty && !s.options.hasAcceptance(topic) { // the position forgets the former topics that keep their rows
			written = append(written, topic)
		}
	}
	var pos position
	stored, err := p.Position(ctx) // after the topics, because another instance may start meanwhile
	if err == nil && len(stored) > 0 {
		pos, err = decodePosition(stored, &s.options)
	}
	if written = slices.DeleteFunc(written, pos.knowsTopic); err != nil || len(written) == 0 {
		return err
	}
	return stop("another job or program has written to topic %s, and its rows would be mixed with those of the table; "+
		"write a new topic in the file in its place", strings.Join(written, " and to topic "))
}

// knowsTopic reports whether a table has or had a topic.
func (p *position) knowsTopic(topic string) bool {
	for _, state := range p.Tables {
		if state.Topic == topic {
			return true
		}
	}
	_, hasDrift := p.Drifts[topic]
	return hasDrift || p.Columns[topic] != nil
}

// listColumns updates position.Columns. It must run before the position's exclusions are updated.
func (f *tablesFeed) listColumns(p *publication) {
	if f.host == nil {
		return
	}
	lists := map[string][]string{}
	for _, state := range f.pos.Tables { // the log can still have changes of a table that has left
		if names, isListed := f.pos.Columns[state.Topic]; isListed {
			lists[state.Topic] = names
		}
	}
	for _, t := range p.tables {
		topic := f.options.topic(t.Name)
		isDeclared := f.host.Declared[topic]
		if isDeclared == nil {
			delete(lists, topic)
			continue
		}
		_, wasListed := f.pos.Columns[topic]
		state, names := f.pos.Tables[t.OID], lists[topic]
		hasAll := !wasListed && f.pos.followsLog(t.OID) && state.Topic == topic
		for _, c := range t.Columns {
			isInTopic := hasAll && (state.Width == 0 || c.Number <= state.Width) && !f.isExcluded(t.OID, c.Number)
			switch {
			case slices.Contains(names, c.Name):
			case isInTopic || isDeclared(c.Name):
				names = append(names, c.Name)
			default:
				f.pos.Format = columnsFormat
			}
		}
		lists[topic] = names
	}
	f.pos.Columns = lists
}

// isUnlisted reports whether a topic gets only certain columns, and not this one.
func (f *tablesFeed) isUnlisted(topic, column string) bool {
	names, isListed := f.pos.Columns[topic]
	return isListed && !slices.Contains(names, column)
}
