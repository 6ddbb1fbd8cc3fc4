package bind

import "cmp"

// A claim says what a topic holds, and for which table or view.
type claim struct{ contents, owner string }

// The contents of a claim.
const (
	rowsClaim        = "rows"
	lateRowsClaim    = "late rows"
	deadLettersClaim = "dead letters"
)

var claimOptions = map[string]string{lateRowsClaim: "late", deadLettersClaim: "dead_letters"}

// claimTopics rejects a second use of a topic. Two views would overwrite each other's keys, and two tables would share one watermark.
// Statements can share only their dead-letter topic: a table would read its own failures again, and a view would mix them with its rows.
func (b *binder) claimTopics(rows, late string) error {
	return cmp.Or(b.claim(rows, rowsClaim), b.claim(late, lateRowsClaim), b.claim(b.owner.Policy.DeadLetters, deadLettersClaim))
}

func (b *binder) claim(topic, contents string) error {
	first, taken := b.claims[topic]
	second := claim{contents, b.owner.Name}
	switch {
	case topic == "", first.contents == deadLettersClaim && contents == deadLettersClaim:
		return nil
	case !taken:
		b.claims[topic] = second
		return nil
	case first.contents == rowsClaim && contents == rowsClaim:
		return b.owner.At.Errorf("topic %s already belongs to %s, and only one table or view can use a topic; select from %[2]s, "+
			"combine views with UNION ALL, or use another topic",
			topic, first.owner)
	case contents == rowsClaim:
		first, second = second, first
	}
	return b.owner.At.Errorf("topic %s would hold both the %s of %s and the %s of %s; name a different topic in the option %s",
		topic, first.contents, first.owner, second.contents, second.owner, claimOptions[second.contents])
}
