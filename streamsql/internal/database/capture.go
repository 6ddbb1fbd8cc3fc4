package database

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

const (
	maxSlotBytes = 63
	postgres15   = 15_00_00
)

type capture struct {
	database string
	tables   []*plan.Table
	calls    []plan.Declaration // of the whole file

	isCapturing bool // the check is a repeated one
}

// NewCapture returns the capture of the tables of one database.
func NewCapture(database string, tables []*plan.Table, calls []plan.Declaration) tablehooks.Capture {
	c := capture{database: database, tables: tables, calls: calls}
	hook := tablehooks.Capture{Database: database, Check: c.checkStart, Source: c.source, SizeRemedies: c.sizeRemedies}
	for _, t := range tables {
		hook.Topics = append(hook.Topics, t.Topic)
	}
	return hook
}

// slot returns the name of the replication slot and the publication.
func (c capture) slot(app string) string {
	return strings.NewReplacer("-", "_", ".", "_").Replace(strings.ToLower(app)) + "_" + c.database
}

// cdcSource reads the two variables that the errors of package cdc name.
func (c capture) cdcSource(app string) stream.Source {
	topics := map[string]string{}
	declared := map[string]func(string) bool{}
	var excluded []string
	for _, t := range c.tables {
		topics[t.Captured.String()] = t.Topic
		if t.Excluded == nil {
			declared[t.Topic] = func(name string) bool { return declares(t, name) }
		}
		for _, column := range t.Excluded {
			excluded = append(excluded, t.Captured.String()+"."+column)
		}
	}
	list := func(variable string) []string {
		return strings.Fields(strings.ReplaceAll(os.Getenv(variable), ",", " "))
	}
	source := cdc.TablesWith(os.Getenv(variableOf(c.database)), c.slot(app), c.slot(app), cdc.Options{
		Topic: func(table string) string { return topics[table] }, AcceptDrift: list("CDC_ACCEPT_DRIFT"), DistinctKeys: list("CDC_DISTINCT_KEYS"),
		ExcludeColumns: excluded,
	})
	host := tablehooks.Host{Topics: slices.Collect(maps.Values(topics)), StartOver: c.startOver(), Declared: declared}
	source.(tablehooks.HostedSource).Host(host)
	return source
}

// declares reports whether a table reads the database's column of a name.
func declares(t *plan.Table, name string) bool {
	return slices.ContainsFunc(t.Columns, func(c value.Column) bool { return !c.Generated && c.Matches(name) })
}

func (c capture) source(app string) any {
	source := c.cdcSource(app)
	c.isCapturing = true
	check := func(ctx context.Context) error { return c.check(ctx, app, isRunning, nil) }
	checked := &checkedSource{Source: source, LagReporter: source.(stream.LagReporter), tables: c.tables, check: check}
	checked.catalog = catalogWatch{tables: c.tables, publication: c.slot(app)}
	for _, t := range c.tables {
		checked.roundings = append(checked.roundings, newRoundingCheck(t))
	}
	return checked
}

// checkStart is the check before the job starts or is deployed.
func (c capture) checkStart(ctx context.Context, app string, p tablehooks.Progress) error {
	edited, err := p.EditedStatements(ctx)
	if err != nil {
		return err
	}
	if err := c.check(ctx, app, p.HasStarted, edited); err != nil {
		return err
	}
	// A job that only continues may start although its capture cannot, because the backfill that starts over has to drain it.
	hasNewInput, errInput := p.HasNewInput(ctx)
	hasStarted, errStart := p.HasStarted(ctx) // a job that was restored on another cluster has offsets, but no position
	if err := errors.Join(errInput, errStart); err != nil || hasStarted && !hasNewInput {
		return err
	}
	if err := c.cdcSource(app).(tablehooks.HostedSource).CheckProgress(ctx, p); err != nil {
		return fmt.Errorf("this release cannot start or be deployed, because its views would be computed from topics that no longer "+
			"follow the database, or never have: %w", err)
	}
	return nil
}

func isRunning(context.Context) (bool, error) { return true, nil }

// check compares the file with the database. Package cdc checks its own requirements.
func (c capture) check(ctx context.Context, app string, hasStarted func(context.Context) (bool, error), edited []string) error {
	slot := c.slot(app)
	if len(slot) > maxSlotBytes {
		return stream.Permanent(fmt.Errorf("the slot name %s has more than %d bytes; shorten application_name or the option database",
			slot, maxSlotBytes))
	}
	config, err := configOf(c.database)
	if err != nil {
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var version int
	var complete *bool
	var hasSlot bool
	err = conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::int,
		EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1),
		(SELECT pubinsert AND pubupdate AND pubdelete FROM pg_publication WHERE pubname = $1)`, slot).Scan(&version, &hasSlot, &complete)
	if err != nil {
		return err
	} else if version < postgres15 {
		return stream.Permanent(errors.New("the server is older than PostgreSQL 15; upgrade it"))
	}
	isKnown, err := hasStarted(ctx) // after the slot was read, because another instance may start meanwhile
	if err != nil {
		return err
	} else if hasSlot && !isKnown {
		return stream.Permanent(foreignSlotError(slot))
	}
	return c.checkTables(ctx, conn, slot, complete, release{!isKnown, edited})
}

// A release says what is new in a file, and can thus be refused without stopping anything that has been right.
type release struct {
	isFirst bool     // the capture has never run
	edited  []string // tables and views
}

// checkTables takes complete as checkPublication does.
func (c capture) checkTables(ctx context.Context, conn *pgx.Conn, slot string, complete *bool, r release) error {
	var problems []error
	var unpublished, partitions []string
	tables := map[*plan.Table]sourceTable{}
	for _, t := range c.tables {
		actual, err := readSourceTable(ctx, conn, t.Captured, slot)
		if err != nil {
			return err
		}
		family, err := readFamily(ctx, conn, t.Captured, slot)
		if err != nil {
			return err
		}
		// No other advice may follow: publishing the table would publish its children too, whose updates then fail for lack of a key.
		if err := family.checkInheritance(t); err != nil {
			return stream.Permanent(err)
		}
		actual.published = actual.published || family.isPublishedRoot
		tables[t] = actual
		problems = append(problems, actual.compare(t))
		if !c.isCapturing { // an excluded column stays excluded if it is renamed, and may be dropped
			problems = append(problems, actual.checkExclusions(t))
		}
		if !actual.published && actual.exists {
			unpublished = append(unpublished, qualifiedName(t.Captured))
			partitions = append(partitions, actual.partitions...)
		}
	}
	differences, err := c.checkColumns(ctx, conn, tables, r)
	if err != nil {
		return err
	}
	problems = append(problems, differences...)
	if err := errors.Join(append(problems, checkPublication(slot, complete, unpublished, partitions))...); err != nil {
		return stream.Permanent(err)
	}
	return nil
}

func sqlName(name string) string { return pgx.Identifier{name}.Sanitize() }

func qualifiedName(t plan.DatabaseTable) string { return pgx.Identifier{t.Schema, t.Name}.Sanitize() }

// checkPublication returns the statements that a publication needs. complete is nil if it does not exist. The partitions of the
// unpublished tables join the publication with them, but do not inherit their replica identity.
func checkPublication(name string, complete *bool, unpublished, partitions []string) error {
	var identities strings.Builder
	for _, table := range slices.Concat(unpublished, partitions) {
		identities.WriteString("ALTER TABLE " + table + " REPLICA IDENTITY FULL; ")
	}
	switch tables := strings.Join(unpublished, ", "); {
	case complete == nil && tables == "": // none of the tables exists
	case complete == nil:
		return fmt.Errorf("publication %s does not exist; the owner of the tables can run: %sCREATE PUBLICATION %s FOR TABLE %s;",
			name, &identities, sqlName(name), tables)
	case tables != "":
		return fmt.Errorf("publication %s lacks a table; its owner can run: %sALTER PUBLICATION %s ADD TABLE %s;",
			name, &identities, sqlName(name), tables)
	case !*complete:
		return fmt.Errorf("publication %s omits some kinds of changes, which the job would miss; its owner can run: ALTER "+
			"PUBLICATION %s SET (publish = 'insert, update, delete, truncate');", name, sqlName(name))
	}
	return nil
}
