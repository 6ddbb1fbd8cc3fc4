package flow

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyAForkAdoptsTheFailuresOfAnotherApplication(t *testing.T) {
	for name, test := range map[string]struct {
		history History
		epoch   string
		want    bool
	}{
		"unrelated":              {NewHistory("own", 0), "first", false},
		"unrelated and restored": {History{{ID: "restore"}}, "", false},
		"fork":                   {History{{ID: "fork", Previous: "first"}}, "first", true},
		"fork without an epoch":  {History{{ID: "fork", ForkOf: "mailer"}}, "", true},
		"epoch after the fork":   {History{{ID: "fork", Previous: "first", ForkOf: "mailer"}}, "second", false},
	} {
		env := &Env{App: "ledger", History: test.history}
		require.Equal(t, test.want, env.isOwn(Failure{FailureSite: FailureSite{App: "mailer"}, Epoch: test.epoch}), name)
	}
}

func TestForkThatHasReadTheOriginalIgnoresAnEditForTheOtherApplication(t *testing.T) {
	env := &Env{App: "fork", History: History{{ID: "second", Previous: "first", Rewind: &Rewind{}}}}
	c := &Context{Env: env, Source: &kgo.Record{Topic: "in"}}
	r := &Route{Site: Failure{FailureSite: FailureSite{App: "mailer"}, Epoch: "first", Edited: true, Forced: true}}
	c.applyHistory(r)
	require.True(t, r.Settled)
}
