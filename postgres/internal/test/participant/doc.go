// Package participant tests postgres.Participant on a real server.
package participant
