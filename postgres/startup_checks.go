package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/stream"
)

// checkWritable returns a permanent error if the table would accept no row at all. A locked table passes the checks that
// need a lock, so that it does not keep the application's other sinks from starting.
func (l *layout) checkWritable(ctx context.Context, conn *pgx.Conn, privileges []string) error {
	t := l.table
	for _, command := range []string{"INSERT", "SELECT"} { // without the other policies, new rows can still be written
		if slices.Contains(t.MissingPolicies, command) {
			return stream.Permanent(t.missingPolicyError(command))
		}
	}
	if t.Kind == "p" && t.Partitions == 0 {
		return stream.Permanent(fmt.Errorf("partitioned table %s has no partitions; create them, for example:\n"+
			"CREATE TABLE %s PARTITION OF %s DEFAULT;", t.name, t.name.withSuffix("_default").quoted(), t.name.quoted()))
	}
	if l.ordering.statements && !t.MayUsePLpgSQL { // other tables need it only for some batches, or never
		return stream.Permanent(t.missingLanguageError())
	}
	err := l.checkSequences(ctx, conn)
	if err == nil {
		err = l.checkStatement(ctx, conn, privileges)
	}
	if hasCode(err, lockNotAvailable) {
		return nil
	}
	return err
}

func (l *layout) checkSequences(ctx context.Context, conn *pgx.Conn) error {
	sequences, err := l.readSequences(ctx, conn)
	if err != nil {
		return err
	}
	for _, s := range sequences {
		if !s.Usable {
			return stream.Permanent(fmt.Errorf("user %s may not use sequence %s, the default of column %s of table %s; its owner can run:\n"+
				"GRANT USAGE ON SEQUENCE %[2]s TO %[5]s;", l.table.Role, s.Name, s.Column, l.table.name, quoted(l.table.Role)))
		}
		if err := s.checkRoom(l.table); err != nil {
			return stream.Permanent(fmt.Errorf("table %s: %w", l.table.name, err))
		}
	}
	return nil
}

// checkStatement has the server plan the sink's INSERT without running it, which reveals missing column privileges,
// rules and a missing replica identity.
func (l *layout) checkStatement(ctx context.Context, conn *pgx.Conn, privileges []string) error {
	sql := "EXPLAIN " + l.insert("SELECT "+l.values()+" FROM "+source(1, len(l.fields)))
	err := withoutWaiting(ctx, conn, func() error {
		return conn.PgConn().ExecParams(ctx, sql, make([][]byte, len(l.fields)), arrayTypes(l.fields), nil, nil).Read().Err
	})
	switch e := serverError(err); {
	case e == nil:
		return err
	case e.Code == insufficientPrivilege && e.Routine == "aclcheck_error":
		return stream.Permanent(fmt.Errorf("table %s: %w; if the user's privileges cover only some columns, %s",
			l.table.name, err, l.table.grantAdvice(privileges)))
	case e.Code == notInPrerequisiteState && e.Routine == "CheckCmdReplicaIdentity":
		return stream.Permanent(fmt.Errorf("table %s: %w; its owner can run:\nALTER TABLE %s REPLICA IDENTITY FULL;",
			l.table.name, err, l.table.name.quoted()))
	}
	return classifyCheckError(fmt.Errorf("table %s: %w", l.table.name, err))
}
