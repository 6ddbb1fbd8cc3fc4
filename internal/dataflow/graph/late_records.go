package graph

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// LateTopic returns the topic for the late records of operators whose policy is to fail, or "" if there is no such operator.
func (p *Plan) LateTopic() string {
	if slices.ContainsFunc(p.Nodes, func(n *Node) bool { return p.keepsLate(n) && n.Policy.Action == flow.Stop }) {
		return p.App + flow.LateTopicSuffix
	}
	return ""
}

// LateTopics returns the topic for the late records of each operator that keeps them as dead letters, by node.
func (p *Plan) LateTopics(s *Sub) map[int]string {
	topics := map[int]string{}
	for _, n := range filter(s.Stores, p.keepsLate) {
		topics[n.ID] = p.lateTopicOf(n)
	}
	return topics
}

func (p *Plan) lateTopicOf(n *Node) string { return cmp.Or(n.Policy.Topic, p.App+flow.LateTopicSuffix) }

// keepsLate reports whether n can get late records that the job has chosen neither to read nor to drop. A side run keeps none: it reads
// records that are kept in their source, and that the job may have reported already.
func (p *Plan) keepsLate(n *Node) bool {
	skips := n.Policy == nil || n.Policy.Action == flow.Skip
	return p.Slice == nil && !skips && n.dropsLate() && len(p.lateStreams(n)) == 0
}

// lateStreams returns the streams through which the job reads the late records of n.
func (p *Plan) lateStreams(n *Node) []*Node {
	return filter(p.Nodes, func(late *Node) bool {
		isLateStream := late.Properties().Input == LateRecords && n.sharesLateRecords(cmp.Or(late.LateOf, late.Parents[0]))
		return isLateStream && len(p.SubOf(late).children[late.ID]) > 0
	})
}

// LateDestination tells a user where the late records of n go. It returns "" unless n is a store that can drop them.
func (p *Plan) LateDestination(n *Node) string {
	if n.Store == nil || !n.dropsLate() {
		return ""
	}
	if p.keepsLate(n) {
		return "dead letters in " + p.lateTopicOf(n)
	}
	streams := p.lateStreams(n)
	if len(streams) == 0 {
		return "skipped by the error policy"
	}
	isLateStream := func(up *Node) bool { return up.ID == streams[0].ID }
	for _, sink := range p.Nodes {
		if sink.Kind == Sink && sink.Topic != "" && slices.ContainsFunc(p.Upstream(sink), isLateStream) {
			return "sent to topic " + sink.Topic
		}
	}
	return "sent to the stream at " + streams[0].Where
}

// sharesLateRecords reports whether other is n, or another aggregation of the same windows of the same stream.
func (n *Node) sharesLateRecords(other *Node) bool {
	isSibling := other.Store != nil && other.Properties().State == Aggregate && other.Parents[0].ID == n.Parents[0].ID
	return other.ID == n.ID || isSibling && other.Store.Window == n.Store.Window && other.Grace == n.Grace
}

// dropsLate reports whether n drops a record that the watermark has passed. A processor decides that itself. One with timers and a
// signature is generated, as the windows of SQL are, and has no user to choose a policy for it.
func (n *Node) dropsLate() bool {
	switch p := n.Properties(); p.State {
	case Aggregate:
		return p.Watermark == Fires
	case Buffer, Versions:
		return p.Watermark == Fires || p.Watermark == Judges
	case Guard:
		return n.CheckedFor() > 0
	case UserState:
		return p.Watermark == Fires && n.Signature != "" && n.Saga == nil
	}
	return false
}
