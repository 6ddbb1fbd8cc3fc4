// Package upgrade tests that this version continues from the tables and topics of earlier releases: those of the outbox, the sinks and the
// event store. Package capture has the positions of change data capture.
package upgrade
