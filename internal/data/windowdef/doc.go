// Package windowdef computes with the window definitions of package window: it assigns timestamps to windows, and finds when a window
// closes. Timestamps are in Unix milliseconds and may be negative. Package window has the semantics.
package windowdef
