package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
	"github.com/weirstream/weir/streamtest"
)

// relation is a table or a view of a test file.
type relation struct {
	name       string
	definition string      // in Weir's dialect
	inputs     []*relation // direct and indirect
	broken     error       // why its contents cannot be reproduced
	table      *table      // nil for a view
	created    int         // the length of the log at that time

	verdict verdict
	reason  string
	matched int // expected rows
}

func (r *relation) judge(v verdict, reason any) {
	if v > r.verdict {
		r.verdict, r.reason = v, fmt.Sprint(reason)
	}
}

// catalog holds the relations of one file. PostgreSQL has the same ones, and determines the names and types of their columns.
type catalog struct {
	db    *pgoracle.DB
	live  []*relation // in order of creation
	views []*relation // all views under test, including dropped ones
	log   []change
}

type change struct {
	of *relation
	pgoracle.Record
}

// mentioned returns the relations whose names occur in sql.
func (c *catalog) mentioned(sql string) []*relation {
	words := word.FindAllString(strings.ToLower(sql), -1)
	return slices.DeleteFunc(slices.Clone(c.live), func(r *relation) bool { return !slices.Contains(words, r.name) })
}

// createView adds a view, and tries to compile it. columns is empty, or a list of names in parentheses.
func (c *catalog) createView(name, columns, query string) *relation {
	v := &relation{name: name, created: len(c.log), definition: fmt.Sprintf("CREATE VIEW %s %s AS %s\n;", name, columns, query)}
	v.broken = createPlainView(c.db, v.definition)
	direct := c.mentioned(query)
	for _, r := range c.live {
		if slices.ContainsFunc(direct, func(d *relation) bool { return d == r || slices.Contains(d.inputs, r) }) {
			v.inputs = append(v.inputs, r)
		}
	}
	c.live = append(c.live, v)
	// A name in the query may be that of a column. An input is real if the view does not compile without it.
	for i := len(v.inputs) - 1; i >= 0; i-- {
		without := *v
		if without.inputs = slices.Delete(slices.Clone(v.inputs), i, i+1); c.compile(&without) == nil {
			v.inputs = without.inputs
		}
	}
	if err := c.compile(v); err != nil {
		v.judge(outside, err)
	}
	return v
}

func (c *catalog) compile(v *relation) error {
	_, err := c.job(v, "SELECT count(*) FROM "+v.name).Compile()
	return err
}

// job returns a job that runs a query of v on all changes so far.
func (c *catalog) job(v *relation, query string) pgoracle.Job {
	job := pgoracle.Job{Options: goFunctions}
	for _, r := range v.inputs {
		job.SQL += r.definition
	}
	job.SQL += v.definition + "CREATE MATERIALIZED VIEW corpus_result WITH (topic = 'result') AS " + query
	log := slices.Clone(c.log)
	if asOf.MatchString(job.SQL) {
		// A new view looks up earlier rows in the tables as they are at its creation.
		slices.SortStableFunc(log[:v.created], func(a, b change) int { return len(b.of.table.key) - len(a.of.table.key) })
	}
	for _, ch := range log {
		if slices.Contains(v.inputs, ch.of) {
			job.Input = append(job.Input, ch.Record)
		}
	}
	return job
}

// materialize runs v in Weir, and stores its rows in a temporary table that hides PostgreSQL's view. Otherwise it records a verdict.
func (c *catalog) materialize(v *relation, finish bool) bool {
	broken := v.broken
	for _, r := range v.inputs {
		broken = cmp.Or(r.broken, broken)
	}
	columns, err := c.columns(v.name)
	if err = cmp.Or(broken, err); err != nil || v.verdict == outside {
		v.judge(notRun, err)
		return false
	}
	job := c.job(v, fmt.Sprintf("SELECT %s, count(*) AS corpus_copies FROM %s GROUP BY %[1]s", columns, v.name))
	// RisingWave shows the unmatched rows of an interval join at once, and Weir only when the watermark has passed them.
	job.Unfinished = !finish && emit.MatchString(job.SQL)
	partitions := 3
	if watermarkClause.MatchString(job.SQL) {
		partitions = 1 // the files expect every row to advance the watermark
	}
	n := len(job.Input)
	rows, err := job.Run(streamtest.Partitions(partitions), streamtest.CommitEvery(1+n/20), streamtest.CrashEvery(3+n/3))
	if err != nil {
		if e, ok := errors.AsType[*pgconn.PgError](c.db.Exec("TABLE " + v.name)); ok && strings.Contains(err.Error(), e.Message) {
			v.judge(deviates, "both fail: "+e.Message)
			return false
		}
	}
	if err == nil {
		err = c.db.Exec(fmt.Sprintf(`CREATE TEMP TABLE counted (LIKE %s, corpus_copies int) ON COMMIT DROP;
			CREATE TEMP TABLE %[1]s AS SELECT %s FROM %s, generate_series(1, corpus_copies)`, v.name, columns, pgoracle.Rows("counted", rows)))
	}
	if err != nil {
		v.judge(failed, err)
	}
	return err == nil
}

// columns returns the quoted column names of a relation, separated by commas.
func (c *catalog) columns(name string) (string, error) {
	rows, err := c.db.Query("SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute " +
		"WHERE attnum > 0 AND attrelid = " + pgoracle.Quote(name) + "::regclass")
	if err != nil {
		return "", err
	}
	return rows[0][0], nil
}

// conclude records the result of comparing a materialized view with the expected rows. PostgreSQL decides if they differ.
func (c *catalog) conclude(v *relation, expected int, difference error) {
	if difference == nil {
		v.matched += expected
		v.judge(passed, "")
		return
	}
	rows, err := c.db.Query("SELECT to_json(r.*) FROM pg_temp." + v.name + " r")
	if err == nil && c.db.Compare("public."+v.name, slices.Concat(rows...)) == nil {
		v.judge(deviates, difference)
	} else {
		v.judge(failed, difference)
	}
}
