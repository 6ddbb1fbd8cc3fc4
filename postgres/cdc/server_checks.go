package cdc

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/data/remedy"
)

// Values of server_version_num.
const (
	postgres15 = 150000
	postgres17 = 170000
	postgres18 = 180000
)

// serverInfo holds the server's settings that the source depends on.
type serverInfo struct {
	version       int
	database      string
	senderTimeout time.Duration // wal_sender_timeout; 0 if disabled
}

func (s *session) checkServer(ctx context.Context) error {
	var walLevel string
	var standby, unlimited bool
	var timeout int64
	if err := s.conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::int, current_setting('wal_level'), pg_is_in_recovery(),
		coalesce(current_setting('max_slot_wal_keep_size', true), '-1') = '-1', setting::bigint, current_database()
		FROM pg_settings WHERE name = 'wal_sender_timeout'`).
		Scan(&s.server.version, &walLevel, &standby, &unlimited, &timeout, &s.server.database); err != nil {
		return fmt.Errorf("read the server's settings: %w", err)
	}
	s.server.senderTimeout = time.Duration(timeout) * time.Millisecond
	switch {
	case s.server.version < postgres15:
		return stop("the server runs PostgreSQL %d, but change data capture needs 15 or later", s.server.version/10000)
	case standby:
		return errors.New("the server is a standby" + remedy.List(
			"connect to the primary",
			"list all hosts and add target_session_attrs=primary",
		))
	case walLevel != "logical":
		return stop("wal_level is %s; run ALTER SYSTEM SET wal_level = logical and restart PostgreSQL", walLevel)
	case unlimited:
		s.log.Warn("max_slot_wal_keep_size is not set, so the replication slot can fill the database's disk while this source is " +
			"stopped; set it, and alert on weir_ingest_retained_bytes")
	}
	if s.server.version < postgres17 {
		return nil
	}
	// Earlier servers reject a connection with this setting. It also applies to the transaction in which the server decodes its log.
	s.config.RuntimeParams["transaction_timeout"] = "0"
	_, err := s.conn.Exec(ctx, "SET transaction_timeout = 0")
	return err
}

// identity is the response to IDENTIFY_SYSTEM.
type identity struct {
	system   string
	timeline uint32
	flushed  lsn
}

func identify(ctx context.Context, conn *pgconn.PgConn) (identity, error) {
	row, err := queryRow(ctx, conn, "IDENTIFY_SYSTEM", 3)
	if err != nil {
		return identity{}, fmt.Errorf("identify the server: %w", err)
	}
	timeline, errTimeline := strconv.ParseUint(row[1], 10, 32)
	flushed, err := parseLSN(row[2])
	return identity{row[0], uint32(timeline), flushed}, errors.Join(errTimeline, err)
}

// checkHistory verifies that the server's log contains everything that is in Kafka. LSNs of another history mean nothing.
func (s *session) checkHistory(ctx context.Context) error {
	conn, err := connectForReplication(ctx, s.config)
	if err != nil {
		return err
	}
	defer disconnect(conn)
	server, err := identify(ctx, conn)
	if err != nil {
		return err
	}
	if s.committed == 0 {
		s.pos.System, s.pos.Timeline = server.system, server.timeline
		return nil
	}
	if server.system != s.pos.System {
		return stop("the position in Kafka belongs to the PostgreSQL cluster with system ID %s, but the server has "+
			"system ID %s"+remedy.List(
			"correct the connection string",
			"if the database was moved or upgraded, %s",
		), s.pos.System, server.system, s.startOver())
	}
	shared := server.flushed
	if server.timeline != s.pos.Timeline {
		history := []string{"", ""}
		if server.timeline > s.pos.Timeline {
			if history, err = queryRow(ctx, conn, fmt.Sprint("TIMELINE_HISTORY ", server.timeline), 2); err != nil {
				return fmt.Errorf("read the history of timeline %d: %w", server.timeline, err)
			}
		}
		shared = timelineEnd(history[1], s.pos.Timeline)
	}
	if needed := max(s.pos.LSN, s.pos.Commit+1); needed > shared {
		return stop("Kafka has the log of timeline %d up to %s, but the server, on timeline %d, has it only up to %s: the database was "+
			"restored, or failed over to a standby that was behind; %s", s.pos.Timeline, needed, server.timeline, shared, s.startOver())
	}
	s.pos.Timeline = server.timeline
	return nil
}

// timelineEnd returns the position at which a history file leaves a timeline, or 0 if the timeline is not an ancestor.
func timelineEnd(history string, timeline uint32) lsn {
	for line := range strings.Lines(history) {
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == fmt.Sprint(timeline) {
			end, _ := parseLSN(fields[1])
			return end
		}
	}
	return 0
}

// connectReplication opens a replication connection to the server that checkHistory has approved.
func (s *session) connectReplication(ctx context.Context) (*pgconn.PgConn, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := connectForReplication(ctx, s.config)
	if err != nil {
		return nil, err
	}
	server, err := identify(ctx, conn)
	if err == nil && (server.system != s.pos.System || server.timeline != s.pos.Timeline || server.flushed < s.pos.LSN) {
		err = errors.New("the connection string now leads to another server")
	}
	if err != nil {
		disconnect(conn)
		return nil, err
	}
	return conn, nil
}
