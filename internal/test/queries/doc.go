// Package queries tests what programs hear that ask an app for its state, while instances of it are killed, added and started again.
package queries
