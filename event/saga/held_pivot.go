package saga

// A cancel request is accepted if it precedes the pivot's command. A restore must find the same order, so that order must be one within
// the reply topic. It usually is, because the pivot follows a reply. But if a saga reaches its pivot directly, or through signals
// only, the order is that of the request and the start, which are in different topics. The saga then holds the pivot, writes a record to
// the reply topic, and continues when that comes back. A held pivot has no status.

func (t *transition) holdPivot() {
	t.Backoff, t.Stuck, t.timeout, t.wake = false, false, true, t.now+minTimeoutRepeat
	t.change()
}

func (p *progress) isHeld() bool {
	return p.Unordered && p.Phase == Running && p.Attempt == 0 && !p.Stuck
}

// releasePivot handles a record for the held command. A reply also shows that an abandoned history has sent it.
func (t *transition) releasePivot(m *message) {
	t.Unordered = false
	if !t.matchPlan() {
		return
	}
	if t.sendCommand(); m.isReply() {
		t.send = t.send && m.ID != t.commandID()
		t.receive(m)
	}
}

// ownMessage returns the record that the saga writes to its reply topic.
func (p *progress) ownMessage() *message {
	if p.isHeld() {
		return &message{ID: p.commandID(), Outcome: outcomeReady}
	}
	return &message{ID: p.commandID(), Attempt: p.Attempt, Outcome: outcomeTimeout}
}
