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

// aclTool is Kafka's own tool, with how it reaches the brokers.
const aclTool = `kafka-acls.sh --bootstrap-server "$BROKERS" ${CONFIG:+--command-config "$CONFIG"}`

// writeACLs prints the rights that a job needs as a shell script of commands for
// Kafka's own tool.
func writeACLs(w io.Writer, t *describe.Topology, principal string) error {
	who := quoted(principal)
	if principal == "" {
		who = `"${PRINCIPAL:?set it to whom the app logs in as, like User:name}"`
	}
	text := &strings.Builder{}
	fmt.Fprintf(text, "# The rights of app %s, for whoever administers the cluster: sh grants them.\n", t.App)
	fmt.Fprintln(text, "# CONFIG names the properties file that kafka-acls.sh is to log in with, if it needs one.")
	fmt.Fprintln(text, "set -e")
	fmt.Fprintln(text, `: "${BROKERS:?set it to a broker of the cluster, like kafka:9092}"`)
	for _, g := range grouped(appOf(t).Rights()) {
		fmt.Fprintf(text, "\n# %s\n%s --add --allow-principal %s \\\n ", g.purpose, aclTool, who)
		for _, op := range g.operations {
			fmt.Fprintf(text, " --operation %s", op)
		}
		if g.prefixed {
			fmt.Fprint(text, " --resource-pattern-type prefixed")
		}
		for _, name := range g.names {
			fmt.Fprintf(text, " %s %s", flagsOf[g.kind], name)
		}
		fmt.Fprintln(text)
	}
	if routes(t) {
		fmt.Fprintln(text, "\n# A function of the job decides which other topics it writes to: on those it needs Write and DescribeConfigs.")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// flagsOf are those by which kafka-acls.sh is told of resources.
var flagsOf = map[kmsg.ACLResourceType]string{
	kmsg.ACLResourceTypeTopic: "--topic", kmsg.ACLResourceTypeGroup: "--group", kmsg.ACLResourceTypeTransactionalId: "--transactional-id",
}

// quoted is a text as a shell reads it: principals of certificates hold commas and spaces.
func quoted(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// uses says what a topic's role in a topology means for rights.
var uses = map[string]acl.Use{
	describe.Source: acl.Reads, describe.GlobalTable: acl.Reads, describe.Sink: acl.Writes, describe.DeadLetter: acl.Letters,
	describe.Repartition: acl.Internal, describe.Changelog: acl.Internal, describe.DatabaseLog: acl.Internal,
}

func appOf(t *describe.Topology) *acl.App {
	a := &acl.App{Name: t.App, ExactlyOnce: t.Guarantee != stream.AtLeastOnce.String(), Topics: map[string]acl.Use{}}
	for _, topic := range t.Topics {
		if topic.Is(describe.Pattern) {
			if names, err := regexp.Compile(topic.Name); err == nil { // the job has checked it
				begin, _ := names.LiteralPrefix()
				a.Patterns = append(a.Patterns, begin)
			}
			continue
		}
		for _, role := range topic.Roles {
			a.Topics[topic.Name] |= uses[role]
		}
	}
	return a
}

// routes reports whether the job writes to topics that only a function of it knows.
func routes(t *describe.Topology) bool {
	return slices.ContainsFunc(t.Subs, func(s describe.Sub) bool {
		return slices.ContainsFunc(s.Operators, func(o describe.Operator) bool { return o.Kind == describe.Sink && o.Topic == "" })
	})
}

// A grant is what one command gives: the same rights on resources of one kind.
type grant struct {
	purpose    string
	kind       kmsg.ACLResourceType
	prefixed   bool
	names      []string
	operations []string
}

// grouped puts together what one command can grant.
func grouped(all []acl.Right) (grants []grant) {
	var of []grant // one for each resource
	for _, r := range all {
		if n := len(of); n == 0 || of[n-1].kind != r.Kind || of[n-1].names[0] != r.Name {
			of = append(of, grant{kind: r.Kind, prefixed: r.Prefixed, names: []string{r.Name}})
		}
		at := &of[len(of)-1]
		at.operations = append(at.operations, r.OperationName())
	}
	for _, g := range of {
		g.purpose = g.explained()
		i := slices.IndexFunc(grants, func(o grant) bool { return o.purpose == g.purpose && slices.Equal(o.operations, g.operations) })
		if i < 0 {
			grants = append(grants, g)
		} else {
			grants[i].names = append(grants[i].names, g.names...)
		}
	}
	return grants
}

func (g grant) explained() string {
	switch {
	case g.kind == kmsg.ACLResourceTypeGroup:
		return "The group, in which instances share the work"
	case g.kind == kmsg.ACLResourceTypeTransactionalId:
		return "Transactions: each instance has ids of its own, and ends what a dead one left open"
	case g.kind == kmsg.ACLResourceTypeTopic && !slices.Contains(g.operations, "Create") && (g.prefixed || g.names[0] == "*"):
		return "Topics that the job reads by pattern, whose names begin so; * stands for all"
	case g.prefixed:
		return "Topics that the app makes: changelogs, repartition topics and their inventory"
	case slices.Contains(g.operations, "Read") && slices.Contains(g.operations, "Write"):
		return "Topics that the job reads and writes, and dead letters, which are counted"
	case slices.Contains(g.operations, "Read"):
		return "Topics that the job reads"
	}
	return "Topics that the job writes"
}
