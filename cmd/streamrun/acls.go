package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/stream"
)

// aclTool is the kafka-acls.sh invocation, including its connection flags.
const aclTool = `kafka-acls.sh --bootstrap-server "$BROKERS" ${CONFIG:+--command-config "$CONFIG"}`

// writeACLs prints a shell script of kafka-acls.sh commands that grants the ACLs a job needs.
func writeACLs(w io.Writer, t *describe.Topology, principal string) error {
	who := shellQuote(principal)
	if principal == "" {
		who = `"${PRINCIPAL:?set it to the principal of the application, for example User:name}"`
	}
	text := &strings.Builder{}
	fmt.Fprintf(text, "# ACLs for application %s. A cluster administrator can run this script with sh to grant them.\n", t.App)
	fmt.Fprintln(text, "# If kafka-acls.sh must authenticate, set CONFIG to its client properties file.")
	fmt.Fprintln(text, "set -e")
	fmt.Fprintln(text, `: "${BROKERS:?set it to a bootstrap broker, for example kafka:9092}"`)
	for _, g := range groupGrants(appOf(t).Permissions()) {
		fmt.Fprintf(text, "\n# %s\n%s --add --allow-principal %s \\\n ", g.purpose, aclTool, who)
		for _, op := range g.operations {
			fmt.Fprintf(text, " --operation %s", op)
		}
		if g.prefixed {
			fmt.Fprint(text, " --resource-pattern-type prefixed")
		}
		for _, name := range g.names {
			fmt.Fprintf(text, " %s %s", resourceFlags[g.kind], name)
		}
		fmt.Fprintln(text)
	}
	if hasDynamicSink(t) {
		fmt.Fprintln(text, "\n# The job also chooses output topics at run time. Grant Write and DescribeConfigs on those topics too.")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// resourceFlags maps each resource type to its kafka-acls.sh flag.
var resourceFlags = map[kmsg.ACLResourceType]string{
	kmsg.ACLResourceTypeTopic: "--topic", kmsg.ACLResourceTypeGroup: "--group", kmsg.ACLResourceTypeTransactionalId: "--transactional-id",
}

// shellQuote quotes s for a POSIX shell. Certificate principals contain commas and spaces.
func shellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// usesByRole maps a topic's role in the topology to the kind of access it requires.
var usesByRole = map[string]acl.Use{
	describe.Source: acl.Reads, describe.GlobalTable: acl.Reads, describe.Sink: acl.Writes,
	describe.DeadLetter:  acl.DeadLetters | acl.Configures,
	describe.Repartition: acl.Internal, describe.Changelog: acl.Internal, describe.DatabaseLog: acl.Internal,
}

func appOf(t *describe.Topology) *acl.App {
	a := &acl.App{Name: t.App, ExactlyOnce: t.Guarantee != stream.AtLeastOnce.String(), Topics: map[string]acl.Use{}}
	for _, topic := range t.Topics {
		if topic.Is(describe.Pattern) {
			if names, err := regexp.Compile(topic.Name); err == nil { // already validated by the job
				prefix, _ := names.LiteralPrefix()
				a.Patterns = append(a.Patterns, prefix)
			}
			continue
		}
		for _, role := range topic.Roles {
			a.Topics[topic.Name] |= usesByRole[role]
		}
	}
	return a
}

// hasDynamicSink reports whether the job has a sink whose topic is chosen per record by a user function.
func hasDynamicSink(t *describe.Topology) bool {
	return slices.ContainsFunc(t.Subs, func(s describe.Sub) bool {
		return slices.ContainsFunc(s.Operators, func(o describe.Operator) bool { return o.Kind == describe.Sink && o.Topic == "" })
	})
}

// A grant is one kafka-acls.sh command: a set of operations on resources of one type.
type grant struct {
	purpose    string
	kind       kmsg.ACLResourceType
	prefixed   bool
	names      []string
	operations []string
}

// groupGrants merges ACLs that a single kafka-acls.sh command can grant.
func groupGrants(all []acl.Permission) (grants []grant) {
	var perResource []grant
	for _, r := range all {
		if n := len(perResource); n == 0 || perResource[n-1].kind != r.Kind || perResource[n-1].names[0] != r.Name {
			perResource = append(perResource, grant{kind: r.Kind, prefixed: r.Prefixed, names: []string{r.Name}})
		}
		at := &perResource[len(perResource)-1]
		at.operations = append(at.operations, r.OperationName())
	}
	for _, g := range perResource {
		g.purpose = g.description()
		i := slices.IndexFunc(grants, func(o grant) bool { return o.purpose == g.purpose && slices.Equal(o.operations, g.operations) })
		if i < 0 {
			grants = append(grants, g)
		} else {
			grants[i].names = append(grants[i].names, g.names...)
		}
	}
	return grants
}

func (g grant) description() string {
	switch {
	case g.kind == kmsg.ACLResourceTypeGroup:
		return "Consumer group"
	case g.kind == kmsg.ACLResourceTypeTransactionalId:
		return "Transactional IDs: each instance uses its own, and aborts transactions left open by failed instances"
	case g.kind == kmsg.ACLResourceTypeTopic && !slices.Contains(g.operations, "Create") && (g.prefixed || g.names[0] == "*"):
		return "Source topics subscribed by pattern, granted by name prefix (* means all topics)"
	case g.prefixed:
		return "Internal topics: changelogs, repartition topics and the inventory topic"
	case slices.Contains(g.operations, "Read") && slices.Contains(g.operations, "Write"):
		return "Topics that the job reads and writes, including dead-letter topics (read to count dead letters)"
	case slices.Contains(g.operations, "Read"):
		return "Topics that the job reads"
	}
	return "Topics that the job writes"
}
