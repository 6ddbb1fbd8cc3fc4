// Package saga coordinates a business transaction across services. A [Saga] runs its steps in order, or some of them in
// parallel. If one is refused or its outcome stays unknown, the saga undoes the steps that may have taken effect, in reverse order.
//
// A saga's state and timer commit in the same Kafka transaction as its next command, so transitions happen exactly once.
// Commands are delivered at least once, with the same [Command.ID] in every attempt, so participants must be idempotent.
//
//	step                          refused                  attempts used up, outcome unknown
//	before the pivot              undo the earlier steps   undo this step too, then the earlier ones
//	the pivot                     undo the earlier steps   stuck; never compensated
//	after the pivot, or any Undo  retry, then stuck        stuck
//
// A stuck saga waits for a late reply or for an operator; see "streamrun saga" and docs/integrations/operating-sagas.md.
//
// # Failures
//
// A failure counts only for the current attempt. Without a pivot, any step can lead to compensation. If a Do had no reply, its Undo is
// built from data without that reply, and the participant finds its work by [Command.Undoes]. A command that its topic's serde or size
// limit rejects is counted as dropped under that topic's name, and times out. A timeout record that does not come back through the
// reply topic is written again.
//
// A burst of starts only queues Calls, because timing out healthy sagas would add their retries to the backlog. At 10,000 queued calls,
// a task pauses its input. An attempt that has no result an hour after its timeout would have ended also counts as timed out.
//
// # Ignored records
//
// These are counted in weir_records_dropped_total, with the saga's name as the operator. Each task logs at most ten warnings per
// minute.
//
//	record                                                          reason       dead letter under DeadLetter
//	a duplicate or late reply; a repeated signal or start           duplicate    no
//	a start with a new event ID for a key that is open or retained  duplicate    yes
//	a malformed reply                                               undecodable  yes
//	a reply to an unknown saga or an attempt that was not sent      unmatched    yes
//	a request or signal that matches the sagas of several tenants   unmatched    yes
//	a signal that no Await consumes                                 unmatched    yes
//	a cancel request whose saga does not start in time              unmatched    yes
//	a reply or start without a key                                  null_key     no
//	a rejected operator request; a tombstone among the starts       unmatched    no
//
// A reply to an unknown saga is also kept like an early cancel request, because after a restore it can be read before its start.
//
// # Records
//
// A command has the saga's key, and the time of its transition as timestamp. Besides the saga- headers, it has event-id (the command
// ID), event-type ("SAGA:STEP" or "SAGA:STEP:undo"), the start's tenant and correlation-id, the start's event ID as causation-id, and
// the traceparent and tracestate of the start or reply that led to it. If a start has no event ID, command IDs are derived from its
// offset.
//
// Unknown fields of a reply are ignored. Weir itself writes the outcomes "timeout", "panic" and "ready", and "sent" in a restore. The
// field "state" holds the data that a Call returned, and "covers" the steps that it includes. The event of an [Await] has the fields
// "signal" and "event_id", and is written again with the outcome "unmatched" to report it. So is a cancel request that reaches no saga.
//
// An operator's request has the "action" "retry", "skip" or "cancel". With the optional "id" (of the command or the saga) and "attempt",
// it is rejected if the saga has moved on; a cancel request ignores the attempt. Without an ID, the field or header "tenant"
// selects among the sagas of a key.
//
// # State and sizes
//
// A saga has a progress row and a data row, so that Use, Migrate and the field check apply to the user's type, and unchanged data is
// not rewritten. The data is deleted when the saga ends. A key with a stuck saga has a third row, so that the gauge
// weir_processor_keys{variable="stuck-sagas"} and streamrun can count and list those keys without reading the others.
//
// A reply or Call result that makes the data larger than 512 KiB, or impossible to encode, makes that saga stuck. A start with more
// data, or with more than 16 KiB of key and envelope, follows the error policy, as does a [Status] that its topic rejects. The
// changelogs and the reply topic must accept records of Kafka's default size, 1 MB.
package saga
