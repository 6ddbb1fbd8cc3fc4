package cdc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// slotStatus is a row of pg_replication_slots.
type slotStatus struct {
	confirmed lsn
	holder    int // process ID; 0 if the slot is inactive
}

var errSlotLost = errors.New("the slot is lost")

// readSlot returns nil if the slot does not exist, and an error if it is unusable.
func (s *session) readSlot(ctx context.Context) (*slotStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var slot slotStatus
	var suitable bool
	var confirmed, invalidated string
	err := s.conn.QueryRow(ctx, `SELECT coalesce(plugin = 'pgoutput' AND database = current_database() AND NOT temporary
			AND NOT two_phase, false), coalesce(confirmed_flush_lsn, '0/0')::text, coalesce(active_pid, 0),
		coalesce(to_jsonb(s) ->> 'invalidation_reason', CASE wal_status WHEN 'lost' THEN 'wal_removed' ELSE '' END)
		FROM pg_replication_slots s WHERE slot_name = $1`, s.slot).Scan(&suitable, &confirmed, &slot.holder, &invalidated)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read pg_replication_slots: %w", err)
	case !suitable:
		return nil, stop("the slot exists, but is not a permanent pgoutput slot of this database without two-phase decoding%s",
			remedy.List("check the connection string", s.avoidSlot()))
	case invalidated != "":
		return nil, stop("%w: PostgreSQL has invalidated it (%s), as it does when the source falls behind by more than "+
			"max_slot_wal_keep_size, or is stopped for longer than idle_replication_slot_timeout; %s", errSlotLost, invalidated, s.replaceSlot())
	}
	slot.confirmed, err = parseLSN(confirmed)
	return &slot, err
}

// openSlot checks that the slot exists. If there is no position yet, it creates the slot or adopts an existing one, which is what a
// crash before the first commit leaves.
func (s *session) openSlot(ctx context.Context) error {
	slot, err := s.readSlot(ctx)
	switch {
	case err != nil:
		return err
	case slot == nil && s.committed != 0:
		return s.missingSlotError()
	case slot == nil && s.options.NoSnapshot:
		return stop("the slot does not exist, and a start without a snapshot continues an existing one"+remedy.List(
			"correct its name",
			"to capture only future changes, run SELECT pg_create_logical_replication_slot(%s, 'pgoutput');",
		), quoteLiteral(s.slot))
	case slot == nil:
		return s.createSlot(ctx)
	case s.committed != 0:
		return nil
	case slot.holder != 0 || slot.confirmed == 0:
		return fmt.Errorf("the slot is in use by process %d; %s", slot.holder, remedy.OwnSlot.In(s.language()))
	}
	s.pos.LSN = slot.confirmed
	return nil
}

func (s *session) missingSlotError() error {
	return stop("%w: it no longer exists, so the changes after %s cannot be read (a slot survives a failover only "+
		"with slot synchronization, in PostgreSQL 17 or later); %s", errSlotLost, s.pos.LSN, s.replaceSlot())
}

func (s *session) createSlot(ctx context.Context) error {
	conn, err := s.connectReplication(ctx)
	if err != nil {
		return err
	}
	defer disconnect(conn)
	options := "SNAPSHOT 'nothing'"
	if s.server.version >= postgres17 {
		options += ", FAILOVER true"
	}
	s.log.Info("creating the replication slot; this waits for running write transactions")
	row, err := queryRow(ctx, conn, "CREATE_REPLICATION_SLOT "+quoteIdentifier(s.slot)+" LOGICAL pgoutput ("+options+")", 2)
	if err != nil {
		return fmt.Errorf("create the slot: %w", err)
	}
	s.pos.LSN, err = parseLSN(row[1])
	return err
}

// checkGap fails if the slot has passed the position. PostgreSQL would start at the slot's position without an error. The caller
// must hold the slot, so that it cannot move afterwards.
func (s *session) checkGap(ctx context.Context) error {
	slot, err := s.readSlot(ctx)
	switch {
	case err != nil:
		return err
	case slot == nil:
		return errors.New("the connection string leads to different servers")
	}
	return s.checkGapTo(slot)
}

func (s *session) checkGapTo(slot *slotStatus) error {
	if slot.confirmed > s.pos.retained() {
		return stop("gap in the log: Kafka has the changes up to %s, but the slot has moved on to %s; another client has read, advanced "+
			"or recreated the slot, or Kafka has lost committed records; %s", s.pos.retained(), slot.confirmed, s.startOver())
	}
	return nil
}

// evictZombies terminates the connections of earlier sessions with this position. A suspended instance would otherwise hold the slot
// until wal_sender_timeout, and its snapshot forever. Connections of other clients are left alone.
func (s *session) evictZombies(ctx context.Context) error {
	_, err := s.conn.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND `+sameClient)
	if hasCode(err, insufficientPrivilege) {
		s.log.Warn("cannot terminate the connections of the previous instance; waiting for them to end; if the capture does not "+
			"start, end them as a superuser with pg_terminate_backend", "error", err)
		return nil
	}
	return err
}

const sameClient = `application_name = current_setting('application_name') AND usename = session_user`

// awaitSlot waits a limited time for an earlier connection of this source to release the slot. It repeats the signal, because a
// WAL sender whose client does not read blocks while it reports the first one.
func (s *session) awaitSlot(ctx context.Context) error {
	for range 200 {
		signaled, err := s.conn.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
			WHERE pid = (SELECT active_pid FROM pg_replication_slots WHERE slot_name = $1) AND `+sameClient, s.slot)
		if hasCode(err, insufficientPrivilege) {
			return nil
		}
		if err != nil || signaled.RowsAffected() == 0 {
			return err
		}
		if err := sleep.For(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}
