package flow

import "strings"

// ForceFlag accepts only the doubts that a dead letter has stated. An operator with another doubt returns the record once more.

// mayReplace is part of every doubt about a later row.
const mayReplace = "may replace a later"

// HasConsent reports whether the current record was redriven with ForceFlag, by a user who was told the doubt of why.
func (c *Context) HasConsent(why *Loss) bool {
	r := c.Route()
	return r != nil && r.Site.accepts(why)
}

func (f *Failure) accepts(why *Loss) bool {
	switch {
	case !f.Forced:
		return false
	case strings.Contains(why.doubt, mayReplace): // streamrun states this doubt itself if only readers of rows lack the record
		return f.Reader != nil || f.Tables == OnlyTables || strings.Contains(f.Doubt, mayReplace)
	}
	return strings.Contains(f.Doubt, why.doubt)
}

// addDoubt makes a failure state one more doubt.
func (f *Failure) addDoubt(doubt string) {
	switch {
	case strings.Contains(f.Doubt, doubt):
	case f.Doubt == "", strings.Contains(doubt, f.Doubt):
		f.Doubt = doubt
	default:
		f.Doubt += ", and " + doubt
	}
}
