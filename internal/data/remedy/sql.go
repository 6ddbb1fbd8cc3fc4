package remedy

import (
	"regexp"
	"strings"
)

var (
	sqlLocation = regexp.MustCompile(`(?i)\.sql(:\d+)*$`)
	goCall      = regexp.MustCompile(`(declare )?(top\.)?\b(Backfill|Renamed|Dropped)\(("[^()]*)\)`)
	goMigration = regexp.MustCompile(`to keep the data, declare Topology\.Migrate.*? with this one`)
	goHistory   = regexp.MustCompile(`declare top\.DroppedBefore\(.*\)`)
	goSince     = regexp.MustCompile(`time\.UnixMilli\(-?\d+\), which is `)
	goIdle      = regexp.MustCompile(`(\S+\.Idle, as in )?(stream\.Watermarks\()?watermark\.Bounded\([^()]*\)\.Idle\([^()]*\)+`)
	goAdvance   = regexp.MustCompile(` To let (it|event time) follow the clock.*AdvanceWhenIdle[^.]*\.`)
	goPhrases   = strings.NewReplacer(
		"rename the operator and declare Topology.Dropped", renameView,
		"rename the stateful operator and declare Topology.Dropped", renameView,
		"declare Topology.Renamed", "add "+callRenamed,
		"declare top.Renamed", "add "+callRenamed,
		"Topology.Renamed", "CALL renamed",
		"declare Topology.Dropped", "add CALL dropped('name');",
		"a store or GroupBy", "a store or repartition topic",
		"GroupBy or Repartition", "repartition topic",
		"the Backfill call", "CALL backfill",
		"declare Backfill", "add CALL backfill",
		"revision of Backfill", "revision of CALL backfill",
		"pass stream.Since to Backfill", "give CALL backfill a third argument",
		"with stream.Since", "with a start time",
		"time for Since", "start time",
		"Since times", "start times",
		"a table of that topic, with GroupBy, Join or JoinForeign", "a table of that topic with a PRIMARY KEY",
		"stream.OnError(stream.Skip())", skipOption,
		"OnError(stream.Skip())", skipOption,
		"or DeadLetter", "or dead_letters = 'topic'",
		"stream.DeadLetter", "the option dead_letters",
		"watermark.Strategy.MaxAhead", "the option max_ahead",
		"MaxAhead on the source's watermark strategy", "the table option max_ahead",
		"than MaxAhead", "than max_ahead",
		"stream.Topic.Timestamps", "WATERMARK FOR",
		"Topic.Timestamps", "WATERMARK FOR",
		"the function passed to Timestamps", "the WATERMARK column",
	)
)

const (
	skipOption  = "the option on_error = 'skip'"
	callRenamed = "CALL renamed('old-name', 'new-name');"
	renameView  = "rename the view and add CALL dropped('old-name');"
)

// IsSQL reports whether a location, such as "job.sql:12", is in a SQL file.
func IsSQL(where string) bool { return sqlLocation.MatchString(where) }

// At returns a message in the language of the file at a location. Messages are written for Go; for a SQL file, the declarations that
// they mention become CALL statements and options.
func At(where, text string) string {
	if !IsSQL(where) {
		return text
	}
	text = goMigration.ReplaceAllString(text, "to keep the state, revert the change")
	text = goSince.ReplaceAllString(goHistory.ReplaceAllString(text, renameView), "")
	text = goAdvance.ReplaceAllString(text, " To let $1 follow the clock without input, set advance_when_idle = 'true' beside idle.")
	text = goIdle.ReplaceAllString(text, "the table option idle = '30 seconds'")
	text = goCall.ReplaceAllStringFunc(text, func(call string) string {
		m := goCall.FindStringSubmatch(call)
		call = "CALL " + strings.ToLower(m[3]) + "(" + strings.ReplaceAll(m[4], `"`, "'") + ")"
		if m[1] != "" {
			call = "add " + call
		}
		if m[2] != "" { // a statement to copy, as opposed to the subject of an error
			call += ";"
		}
		return call
	})
	return goPhrases.Replace(text)
}
