package cdc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/runtime/ingest"
)

// A program starts over with a new Config.ID, which has no position. A SQL job has no such setting, so its source discards the position
// by itself, if that can lose nothing: the slot is lost, and no topic has a record that the new copy could leave obsolete. A slot that
// still works is never dropped, because it may be another job's.

// Host implements tablehooks.HostedSource.
func (s *source) Host(h tablehooks.Host) { s.host = &h }

func (s *source) language() remedy.Language {
	if s.host != nil {
		return remedy.SQL
	}
	return remedy.Go
}

// startOver returns the remedy for a position from which the source cannot continue.
func (s *session) startOver() string {
	switch {
	case s.host != nil:
		return fmt.Sprintf("%s, after dropping the slot with SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "+
			"WHERE slot_name = %s;", s.host.StartOver, quoteLiteral(s.slot))
	case s.pos.Outbox != nil:
		return "drop the slot if it exists, and start with a new Config.ID, which publishes the events that are in weir_outbox"
	}
	return "drop the slot if it exists, and start with a new Config.ID and empty topics, which takes a new snapshot"
}

// replaceSlot is startOver for a slot that is missing or invalidated.
func (s *session) replaceSlot() string {
	if s.host != nil {
		return s.host.StartOver
	}
	return s.startOver()
}

// avoidSlot returns the remedy for a slot that the source can never use.
func (s *session) avoidSlot() string {
	if s.host != nil {
		return "if nothing else needs the slot, then " + s.startOver()
	}
	return "choose another slot name"
}

// discardLostPosition makes the session of a SQL job begin like its first one, if the rule above allows it.
func (s *session) discardLostPosition(ctx context.Context) error {
	if s.host == nil {
		return nil
	}
	slot, err := s.readSlot(ctx)
	isInvalidated := errors.Is(err, errSlotLost)
	isMissing := err == nil && slot == nil && s.committed != 0
	if !isInvalidated && !isMissing {
		return nil // the later steps report what else is wrong
	}
	if areEmpty, err := ingest.AreEmpty(ctx, s.host.Topics); err != nil || !areEmpty {
		return err
	}
	if isInvalidated {
		if _, err := s.conn.Exec(ctx, "SELECT pg_drop_replication_slot($1)", s.slot); err != nil {
			return fmt.Errorf("drop the invalidated slot: %w", err)
		}
	}
	s.log.Warn("starting over with a new slot and a new copy of the tables, because the replication slot is lost and all topics are empty")
	s.pos = position{Slot: s.slot, Client: s.pos.Client, catalogState: catalogState{Drifts: s.abandonedTopics()}}
	s.committed, s.retained = 0, 0
	return nil
}

// abandonedTopics returns a drift for each earlier topic, so that it is repaired if a release returns to it, as a rollback does. The
// drifts have no LSN, because the new slot can be in another cluster.
func (s *session) abandonedTopics() map[string]drift {
	drifts := map[string]drift{}
	for topic, d := range s.pos.Drifts {
		drifts[topic] = drift{Cause: d.Cause, Repairable: d.Repairable}
	}
	for _, table := range s.pos.Tables {
		if table.Topic != "" {
			drifts[table.Topic] = drift{Cause: slotWasLost, Repairable: true}
		}
	}
	maps.DeleteFunc(drifts, func(topic string, _ drift) bool { return slices.Contains(s.host.Topics, topic) }) // they are empty
	return drifts
}

// CheckProgress implements tablehooks.HostedSource.
func (s *source) CheckProgress(ctx context.Context, p tablehooks.Progress) (err error) {
	if err := s.checkNewTopics(ctx, p); err != nil {
		return s.report(err)
	}
	check := &session{source: s}
	if check.config, err = connectionConfig(s.dsn, "check"); err != nil {
		return s.report(err)
	}
	if check.conn, err = pgx.ConnectConfig(ctx, check.config); err != nil {
		return s.report(err)
	}
	defer disconnect(check.conn.PgConn())
	problem := check.checkProgress(ctx, p)
	if errors.Is(problem, errSlotLost) {
		if isEmpty, err := p.IsEmpty(ctx); err != nil || isEmpty {
			return err
		}
	}
	return s.report(problem)
}

// checkProgress reads the slot, the position and the server's log in this order. An active instance advances them in the opposite one.
func (s *session) checkProgress(ctx context.Context, p tablehooks.Progress) error {
	var isStandby bool
	if err := s.conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&isStandby); err != nil || isStandby {
		return err // a standby proves nothing, and the source reports it
	}
	slot, err := s.readSlot(ctx)
	if err != nil {
		return err
	}
	stored, err := p.Position(ctx)
	if err != nil || len(stored) == 0 {
		return err
	}
	if s.pos, err = decodePosition(stored, &s.options); err != nil {
		return err
	}
	if slot == nil {
		if slot, err = s.readSlot(ctx); err != nil { // another instance may have started meanwhile
			return err
		} else if slot == nil {
			return s.missingSlotError()
		}
		return errors.New("the slot was created during the check")
	}
	s.committed = s.pos.LSN
	if err := s.checkHistory(ctx); isStop(err) { // otherwise a deployment would need the REPLICATION attribute, and a WAL sender
		return err
	}
	return s.checkGapTo(slot)
}
