package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
)

// commandACLs describes the ACLs that each command needs, by command path. A job reports its own missing ACLs.
var commandACLs = map[string]string{
	"streamrun dev": "Create, Describe, Read and Write on the job's topics and internal topics; Read on its consumer group; " +
		"Write on its transactional IDs",
	"streamrun status": "Describe on the app's group and its topics; optionally Read on its inventory and dead-letter topics",
	"streamrun lag":    "Describe on the app's group and its topics; optionally Read on its inventory",
	"streamrun tasks":  "Describe on the app's group and its topics; with its name instead of the JOB, Read on APP-weir-inventory",
	"streamrun topics": "Describe on the app's group and its topics",
	"streamrun pause":  "Describe on the app's group; Read and Write on APP-weir-inventory",
	"streamrun resume": "Read and Write on APP-weir-inventory",
	"streamrun reset": "Describe and Delete on the app's group, and on its changelogs, repartition topics and APP-weir-late; " +
		"Describe, Read and Delete on APP-weir-inventory",
	"streamrun txn list": "Describe on transactional ids; with --topic, Read on the topic and DescribeConfigs on the cluster",
	"streamrun txn abort": "Describe and Write on the transactional id; with --topic, Read on the topic, and Alter and DescribeConfigs on " +
		"the cluster",
	"streamrun dlq list":  "Read on the dead-letter topic",
	"streamrun dlq show":  "Read on the dead-letter topic",
	"streamrun dlq edit":  redriveACLs,
	"streamrun dlq purge": redriveACLs,
	"streamrun dlq redrive": redriveACLs + "; Describe, DescribeConfigs and Write on the original source topics; without " +
		"--allow-repeats, also Read on those, to find later records of a key, and Describe on all groups, to find other readers",

	"streamrun saga list":   "Describe on the app's group",
	"streamrun saga show":   "Describe on the app's group",
	"streamrun saga retry":  sagaRequestACLs,
	"streamrun saga skip":   sagaRequestACLs,
	"streamrun saga cancel": sagaRequestACLs,
}

const sagaRequestACLs = "Describe on the app's group; Describe and Write on the saga's reply topic"

const redriveACLs = "Read, Write, Delete and DescribeConfigs on the dead-letter topic; Describe and Write on the " +
	"transactional ID streamrun-dlq-TOPIC"

// missingACLHint explains an authorization error: the principal, the resource type and the ACLs that the command needs.
// It returns "" for other errors.
func missingACLHint(cmd *cobra.Command, err error) string {
	var resources []string
	for _, r := range []struct {
		err  error
		name string
	}{
		{kerr.TopicAuthorizationFailed, "a topic"}, {kerr.GroupAuthorizationFailed, "a consumer group"},
		{kerr.TransactionalIDAuthorizationFailed, "a transactional id"}, {kerr.ClusterAuthorizationFailed, "the cluster"},
	} {
		if errors.Is(err, r.err) {
			resources = append(resources, r.name)
		}
	}
	if len(resources) == 0 {
		return ""
	}
	return fmt.Sprintf("\n%s is missing an ACL on %s. %q needs: %s.\nAn administrator can grant ACLs with kafka-acls --add.\n",
		principalOf(cmd), strings.Join(resources, " and on "), cmd.CommandPath(), cmp.Or(commandACLs[cmd.CommandPath()], "additional ACLs"))
}

// principalOf names the principal that the command's flags, environment and configuration file select.
func principalOf(cmd *cobra.Command) string {
	v, _, _ := cli.SettingsOf(cmd).Values() // invalid settings would have stopped the command before its first request
	switch {
	case v.Text("sasl-user") != "":
		return "User:" + v.Text("sasl-user")
	case v.Text("sasl") != "":
		return "The principal of the client's SASL credentials"
	}
	return "The client (User:ANONYMOUS, or the principal of its TLS certificate)"
}
