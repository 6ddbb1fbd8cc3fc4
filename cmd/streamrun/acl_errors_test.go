package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/test/kafkatest"
)

// User bob has only Describe on topics. User eve has no ACLs.
func TestCommandsReportMissingACLs(t *testing.T) {
	describe := kfake.ACL{
		Resource: kmsg.ACLResourceTypeTopic, Name: "*", Pattern: kmsg.ACLResourcePatternTypeLiteral,
		Operation: kmsg.ACLOperationDescribe, Allow: true,
	}
	c := kafkatest.Fake(t, kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "dead"),
		kfake.User("PLAIN", "bob", "secret", describe), kfake.User("PLAIN", "eve", "secret"))
	for _, test := range []struct {
		user, want string
		args       []string
	}{
		{"eve", "User:eve is missing an ACL on a topic", []string{"dlq", "list", "dead"}},
		{"bob", "User:bob is missing an ACL on a transactional id", []string{"dlq", "redrive", "dead", "--all"}},
		{"bob", "User:bob is missing an ACL on a consumer group", []string{"lag", "orders"}},
		{"bob", "User:bob is missing an ACL on a consumer group", []string{"status", "orders"}},
	} {
		var out, errOut strings.Builder
		args := append(test.args, "--brokers", strings.Join(c.ListenAddrs(), ","),
			"--sasl", "plain", "--sasl-user", test.user, "--sasl-password", "secret")
		require.Equal(t, cli.ExitFailed, run(t.Context(), args, &out, &errOut), "%v: %s", test.args, out.String())
		require.Contains(t, errOut.String(), test.want, "%v", test.args)
		require.Contains(t, errOut.String(), "needs: ")
	}
}

func TestCommandACLsNameExistingCommands(t *testing.T) {
	known := map[string]bool{}
	var each func(*cobra.Command)
	each = func(c *cobra.Command) {
		known[c.CommandPath()] = true
		for _, sub := range c.Commands() {
			each(sub)
		}
	}
	each(rootCommand())
	for path := range commandACLs {
		require.True(t, known[path], path)
	}
}
