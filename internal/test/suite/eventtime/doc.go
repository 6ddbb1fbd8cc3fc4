// Package eventtime tests the rules of event time on the engine, with an embedded broker and in simulated time. Each test is
// one situation in which two features meet; package topogen generates many more. It also tests calendar windows, and the windows and timers
// of applications that are deployed again.
package eventtime
