package flow

import "github.com/twmb/franz-go/pkg/kgo"

// isEntry reports whether a record is from the log of a database sink.
func isEntry(rec *kgo.Record) bool { return len(rec.Headers) > 0 && rec.Headers[0].Key == EntryHeader }

// ReturnRow is Redrive for the current record of a database sink's log, which IsRedriven. It reports whether the row has returned to
// the dead-letter topic. A row is never dropped as settled, because its input may have given other rows the second time.
func (c *Context) ReturnRow(p *Policy, node int32) bool {
	f, ok := c.redrivenFailure()
	later, found := c.Env.History.after(f.Epoch)
	isRewound := len(later) > 0 && later[0].Rewind != nil
	if !ok || f.App != c.Env.App || (found && !isRewound) {
		return false
	}
	const doubt = "a restore or a reset may have computed the row again"
	if c.Env.History.hasConsent(f) || p.Action != DeadLetter {
		c.logRedrive("redriven records may take effect twice", doubt)
		return false
	}
	f.Forced = false
	c.returnLetter(node, &Route{Site: f, Doubt: doubt, ReturnTo: p.Topic})
	return true
}
