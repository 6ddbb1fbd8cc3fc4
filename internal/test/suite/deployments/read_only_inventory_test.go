package deployments

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// The inventory keeps describing the old release, so the first new instance looks like an old one to the second.
func TestNewFieldStartsTwiceWithAReadOnlyInventory(t *testing.T) {
	const literal = kmsg.ACLResourcePatternTypeLiteral
	acls := []kfake.ACL{
		{Resource: kmsg.ACLResourceTypeTopic, Name: inventory.TopicOf(app), Pattern: literal, Operation: kmsg.ACLOperationWrite},
	}
	for _, resource := range []kmsg.ACLResourceType{
		kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId, kmsg.ACLResourceTypeCluster,
	} {
		acls = append(acls, kfake.ACL{Resource: resource, Name: "*", Pattern: literal, Operation: kmsg.ACLOperationAll, Allow: true})
	}
	kafkatest.Simulate(t, func(t *testing.T) {
		cluster := kafkatest.Fake(t, kfake.EnableSASL(), kfake.EnableACLs(), kfake.Superuser("PLAIN", "root", "root"),
			kfake.User("PLAIN", "reader", "reader", acls...), kfake.SeedTopics(partitions, "in", "out"))
		w := &world{t: t, addrs: cluster.ListenAddrs()}
		w.log.ShowOnFailure(t)
		startAs := func(user string, r release) *apptest.Run {
			instance := w.build(r, func(cfg *stream.Config) {
				cfg.StateDir = t.TempDir()
				cfg.Client = append(cfg.Client, kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()))
			})
			run := apptest.Start(t, instance.Run)
			kafkatest.Eventually(t, timeout, instance.Ready)
			return run
		}
		startAs("root", sumOnly).Stop()
		startAs("reader", withBonus)
		startAs("reader", withBonus)
		require.Contains(t, w.log.String(), "cannot maintain the inventory topic")
	})
}
