package remedy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProblemIsRenderedInItsLanguage(t *testing.T) {
	fill := Backfill.With(All{BackfillSinceCall.With("a", 2, 5, "noon"), DroppedCall.With("b")})
	p := Problem{Cause: "it differs", Remedies: []Remedy{fill.For("to fill it").Also(DropHistory.With(DroppedBeforeCall.With("a", 5)))}}
	require.EqualError(t, p, `it differs; to fill it, declare top.Backfill("a", 2, stream.Since(time.UnixMilli(5))) and top.Dropped("b") `+
		`and run "streamrun deploy"; also, declare top.DroppedBefore("a", time.UnixMilli(5))`)
	p.Language = LanguageAt("job.SQL:3:14")
	require.EqualError(t, p, `it differs; to fill it, add CALL backfill('a', 2, 'noon'); CALL dropped('b'); and run "streamrun deploy"; `+
		`also, rename the view and add CALL dropped('old-name');`)
}

func TestConsequencesAreIndentedBelowTheirRemedy(t *testing.T) {
	first := Otherf("a")
	first.Further = []Consequence{{"if so", Problem{Cause: "next", Remedies: []Remedy{Otherf("c"), Otherf("d")}}}}
	require.EqualError(t, Problem{Cause: "cause", Remedies: []Remedy{first, Otherf("b")}},
		"cause; do one of these:\n  - a\n    if so, also resolve this: next; do one of these:\n      - c\n      - d\n  - b")
}
