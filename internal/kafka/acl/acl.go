// Package acl derives the Kafka ACLs that an application needs and checks which of them are missing.
package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/txn"
)

// App holds the properties of an application that determine its required ACLs.
type App struct {
	Name        string // also the group ID and the prefix of internal topics and transactional IDs
	ExactlyOnce bool
	Topics      map[string]Use
	Patterns    []string // literal prefixes of source topic patterns; "" matches any topic
	IDs         []string // transactional IDs that the instance will use, if known
}

// Use is a bit set of the ways in which an application uses a topic.
type Use uint8

// Bits of Use.
const (
	Reads       Use = 1 << iota // sources and global tables
	Writes                      // sinks
	DeadLetters                 // dead-letter topics: written, and read for metrics
	Internal                    // changelog and repartition topics: created, written, read and purged
	// Configures is for dead-letter topics, whose default retention is removed. A start reports its lack only if it has to do that.
	Configures
)

// Permission is one ACL entry: an operation on a literal or prefixed resource.
type Permission struct {
	Kind      kmsg.ACLResourceType
	Name      string // resource name, or prefix if Prefixed
	Prefixed  bool
	Operation kmsg.ACLOperation
	Of        []string // currently known resources that the entry covers
	Without   string   // consequence of running without the permission; empty if it is required
}

// needs lists the operations that each use of a topic requires. Read and Write imply Describe. DescribeConfigs provides
// a topic's record limits and retention. Write on sinks and dead-letter topics is optional at startup, because the
// application may never produce to them.
var needs = []struct {
	use       Use
	operation kmsg.ACLOperation
	without   string
}{
	{Internal, kmsg.ACLOperationCreate, ""},
	{Reads | Internal, kmsg.ACLOperationRead, ""},
	{DeadLetters, kmsg.ACLOperationRead, "the metrics of open dead letters are missing"},
	{Internal, kmsg.ACLOperationWrite, ""},
	{Writes | DeadLetters, kmsg.ACLOperationWrite, "the application fails on its first write to the topic"},
	{Internal, kmsg.ACLOperationDelete, "internal topics grow without bound"},
	{Reads | Writes | DeadLetters | Internal, kmsg.ACLOperationDescribeConfigs, ""},
	{Configures, kmsg.ACLOperationAlterConfigs, "an administrator must set the topic's retention"},
}

// Permissions returns all ACLs that the application needs on user topics, internal topics, its group and its
// transactional IDs. Transactional IDs use a prefixed ACL, because instance IDs are not known in advance and instances
// abort each other's orphaned transactions.
//
// No cluster ACL is needed: since Kafka 2.8, Write on a topic also permits idempotent writes.
func (a *App) Permissions() (all []Permission) {
	var internal []string
	for _, name := range a.names() {
		if a.Topics[name]&Internal != 0 {
			internal = append(internal, name)
			continue
		}
		all = append(all, permissionsFor(a.Topics[name], Permission{Kind: kmsg.ACLResourceTypeTopic, Name: name, Of: []string{name}})...)
	}
	for _, prefix := range a.Patterns {
		r := Permission{Kind: kmsg.ACLResourceTypeTopic, Name: prefix, Prefixed: true, Of: []string{prefix + "*"}}
		if prefix == "" { // Kafka uses a literal wildcard instead of an empty prefix
			r.Name, r.Prefixed = "*", false
		}
		all = append(all, permissionsFor(Reads, r)...)
	}
	all = append(all, permissionsFor(Internal, // every application has an inventory topic
		Permission{Kind: kmsg.ACLResourceTypeTopic, Name: a.Name + "-", Prefixed: true, Of: internal})...)
	all = append(all, Permission{Kind: kmsg.ACLResourceTypeGroup, Name: a.Name, Operation: kmsg.ACLOperationRead, Of: []string{a.Name}})
	if a.ExactlyOnce {
		all = append(all, Permission{
			Kind: kmsg.ACLResourceTypeTransactionalId, Name: txn.ID(a.Name, ""), Prefixed: true,
			Operation: kmsg.ACLOperationWrite, Of: a.IDs,
		})
	}
	return all
}

func (a *App) names() (names []string) {
	for name := range a.Topics {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// permissionsFor returns one copy of r for each operation that use requires.
func permissionsFor(use Use, r Permission) (list []Permission) {
	for _, n := range needs {
		if use&n.use == 0 {
			continue
		}
		if i := slices.IndexFunc(list, func(r Permission) bool { return r.Operation == n.operation }); i >= 0 {
			continue // needs lists the required variant first
		}
		r.Operation, r.Without = n.operation, n.without
		list = append(list, r)
	}
	return list
}

// operations maps operations to their names in Kafka's command-line tools.
var operations = map[kmsg.ACLOperation]string{
	kmsg.ACLOperationCreate: "Create", kmsg.ACLOperationRead: "Read", kmsg.ACLOperationWrite: "Write", kmsg.ACLOperationDelete: "Delete",
	kmsg.ACLOperationDescribeConfigs: "DescribeConfigs", kmsg.ACLOperationAlterConfigs: "AlterConfigs",
}

// OperationName returns the name of the operation in the form that kafka-acls.sh accepts.
func (r Permission) OperationName() string { return operations[r.Operation] }
