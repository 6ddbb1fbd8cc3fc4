package services

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// A Service is an imitated service on a real broker with an authorizer. Its user starts without ACLs.
type Service struct {
	Profile
	Addrs []string
	Proxy *Proxy

	root *kgo.Client // the superuser, connected directly to the broker
}

// Each runs test in parallel for the profiles, which share one broker per Kafka version. Names of topics, groups and transactional
// IDs must start with the profile's name. Unless WEIR_TESTS=thorough, only the profiles in usual run.
func Each(t *testing.T, usual []Profile, test func(t *testing.T, s *Service)) {
	t.Helper()
	kafkatest.Require(t, kafkatest.Missing())
	profiles := usual
	if tier.Thorough() {
		profiles = All
	}
	var versions []string
	for _, p := range profiles {
		if !slices.Contains(versions, p.Kafka) {
			versions = append(versions, p.Kafka)
		}
	}
	for _, version := range versions {
		t.Run("kafka-"+cmp.Or(version, "default"), func(t *testing.T) {
			addrs := startSecuredBroker(t, version).Addrs()
			for _, p := range profiles {
				if p.Kafka != version {
					continue
				}
				t.Run(p.Name, func(t *testing.T) {
					t.Parallel()
					test(t, &Service{Profile: p, Addrs: addrs, Proxy: NewProxy(t, p, addrs[0]), root: kafkatest.NewClient(t, addrs, login(superuser))})
				})
			}
		})
	}
}

const superuser, password = "root", "dummy"

func login(user string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())
}

func startSecuredBroker(t *testing.T, version string) *kafkatest.Broker {
	t.Helper()
	users := fmt.Sprintf("username=%q password=%q user_%[1]s=%[2]q", superuser, password)
	for _, p := range All {
		users += fmt.Sprintf(" user_%s=%q", p.user(), password)
	}
	opts := []kafkatest.Option{kafkatest.Version(version)}
	for _, setting := range []string{
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " + users + ";",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS;User:" + superuser, // the broker is ANONYMOUS on the controller listener
		"log.retention.ms=604800000", // Kafka's default, which the test broker otherwise disables
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
	} {
		opts = append(opts, kafkatest.Set(setting))
	}
	return kafkatest.Start(t, opts...)
}

func (p *Profile) user() string { return strings.ReplaceAll(p.Name, "-", "") }

// Options returns the client options of the service's user, including the request size that the manual tells users to set.
func (s *Service) Options() []kgo.Opt {
	opts := []kgo.Opt{s.Proxy.Dialer(), login(s.user())}
	if s.MaxRequestBytes > 0 {
		opts = append(opts, kgo.BrokerMaxWriteBytes(int32(s.MaxRequestBytes)))
	}
	return opts
}

// Superuser returns a client that needs no ACLs and bypasses the profile.
func (s *Service) Superuser(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	return kafkatest.NewClient(t, s.Addrs, append(opts, login(superuser))...)
}

// CreateTopic creates a topic as the service would, with its defaults.
func (s *Service) CreateTopic(t testing.TB, name string, partitions int32) {
	t.Helper()
	if _, err := kadm.NewClient(s.Superuser(t, s.Proxy.Dialer())).CreateTopic(t.Context(), partitions, -1, nil, name); err != nil {
		t.Fatalf("create topic %s: %v", name, err)
	}
}

// Allow grants the user operations, named as in kafka-acls.sh, and waits until the broker applies them.
func (s *Service) Allow(t testing.TB, kind kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name string, operations ...string) {
	t.Helper()
	for _, text := range operations {
		operation, err := kmsg.ParseACLOperation(text)
		if err != nil {
			t.Fatal(err)
		}
		acl := kmsg.CreateACLsRequestCreation{ResourceType: kind, ResourceName: name, ResourcePatternType: pattern,
			Principal: "User:" + s.user(), Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow}
		kafkatest.Eventually(t, time.Minute, func() error { return s.createACL(t.Context(), acl) })
	}
}

// createACL creates an ACL, and returns an error unless the broker lists it. Repeating it is harmless.
func (s *Service) createACL(ctx context.Context, acl kmsg.CreateACLsRequestCreation) error {
	created, err := (&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{acl}}).RequestWith(ctx, s.root)
	if err == nil {
		err = kerr.ErrorForCode(created.Results[0].ErrorCode)
	}
	if err != nil {
		return err
	}
	listed, err := (&kmsg.DescribeACLsRequest{
		ResourceType: acl.ResourceType, ResourceName: &acl.ResourceName, ResourcePatternType: acl.ResourcePatternType,
		Principal: &acl.Principal, Operation: acl.Operation, PermissionType: acl.PermissionType,
	}).RequestWith(ctx, s.root)
	if err == nil && len(listed.Resources) == 0 {
		err = errors.New("the broker does not list the ACL yet")
	}
	return err
}
