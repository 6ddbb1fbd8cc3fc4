package assignor

import "math"

// formats is the result of negotiating the format of repartition topics, as one member is told it. It is zero for a member that offered
// only format 1, and if the leader's version does not negotiate.
type formats struct {
	group   int // the lowest offer of the accepted members
	offered int // the offer that the leader saw from this member
}

// negotiate returns the lowest format that an accepted member offers. Rejected members get no tasks.
func negotiate(parsed []memberData, verdicts []verdict) int {
	lowest := math.MaxInt32
	for i, d := range parsed {
		if verdicts[i] == accepted {
			lowest = min(lowest, max(d.format, 1))
		}
	}
	return lowest
}

// adoptFormat returns the format to write under an assignment, and whether the group must negotiate again.
//
// The broker gives a restarted static member its previous assignment without a rebalance, so the leader may not have seen a changed offer.
// Only a balancer's first assignment can be such a replay. Checking later ones would rebalance forever under a leader that does not
// negotiate.
func (b *Balancer) adoptFormat(f formats) (format int, renegotiate bool) {
	own := max(b.cfg.RepartitionFormat, 1)
	renegotiate = !b.wasAssigned && max(f.offered, 1) != own
	b.wasAssigned = true
	if renegotiate {
		b.attempt++
	}
	return min(max(f.group, 1), own), renegotiate
}
