package repartition

// requests is what Writers notes in order to request reports, and to answer the requests of other readers. Times are in wall-clock ms.
type requests struct {
	known         int // writers with isKnown
	expectedSince int64
	sentAt        int64             // 0 before the first request
	seen          [Request + 1]bool // by occasion; see TakeSeen
}

// NeedsRequest reports whether to request the missing reports. They get first ms to arrive unrequested, and again ms after each request.
func (w *Writers) NeedsRequest(first, again, now int64) bool {
	since, timeout := w.requests.expectedSince, first
	if w.requests.sentAt != 0 {
		since, timeout = w.requests.sentAt, again
	}
	return w.requests.known < int(w.cfg.Count) && (now < since || now-since >= timeout)
}

// Requested notes that a request has been sent.
func (w *Writers) Requested(now int64) { w.requests.sentAt = now }

// TakeSeen reports whether a record with the given occasion has been applied since the last such call.
func (w *Writers) TakeSeen(o Occasion) (seen bool) {
	seen, w.requests.seen[o] = w.requests.seen[o], false
	return seen
}
