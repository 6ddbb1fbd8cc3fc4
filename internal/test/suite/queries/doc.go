// Package queries tests interactive queries while instances are killed, added and restarted. It also tests the metrics of instances that
// process nothing. Package promcheck evaluates the shipped alerts on the same scrapes.
package queries
