// Package joindef computes with the windows of package join: which records match, how long they are buffered, and when unmatched records
// are emitted. It stores no records and reads no clock.
package joindef
