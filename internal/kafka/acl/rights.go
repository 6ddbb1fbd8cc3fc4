// Package acl knows which rights an app needs on a cluster that has an
// authorizer, and finds out which of them it lacks.
package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/txn"
)

// An App is what its rights follow from.
type App struct {
	Name        string // also that of its group, and what the names of all that it makes begin with
	ExactlyOnce bool
	Topics      map[string]Use
	Patterns    []string // how the names of topics begin that are read by pattern; empty texts for any
	IDs         []string // the transactional ids that an instance is going to use, as far as they are known
}

// A Use says what an app does with a topic. It may be several at once.
type Use uint8

// The uses.
const (
	Reads    Use = 1 << iota // sources and global tables
	Writes                   // sinks
	Letters                  // dead letters: written, and counted
	Internal                 // changelogs and repartition topics: made, written, read and emptied by the app
)

// A Right is to do one thing to one resource, or to all whose names begin alike.
type Right struct {
	Kind      kmsg.ACLResourceType
	Name      string // of the resource, or how the names begin
	Prefixed  bool
	Operation kmsg.ACLOperation
	Of        []string // the resources that are meant now; others may come later
	Without   string   // what an app that lacks it goes on without; empty if it cannot run
}

// needs are the operations that a use of a topic takes. Describe follows from Read
// and from Write. DescribeConfigs is for the limits that a topic sets to its
// records, and for how long it keeps them. An app may never have a record for one
// of its sinks, or a dead letter: it must not need the right to write them before.
var needs = []struct {
	use       Use
	operation kmsg.ACLOperation
	without   string
}{
	{Internal, kmsg.ACLOperationCreate, ""},
	{Reads | Internal, kmsg.ACLOperationRead, ""},
	{Letters, kmsg.ACLOperationRead, "the metrics of open dead letters are missing"},
	{Internal, kmsg.ACLOperationWrite, ""},
	{Writes | Letters, kmsg.ACLOperationWrite, "the app ends as soon as it has a record for the topic"},
	{Internal, kmsg.ACLOperationDelete, "internal topics grow without end"},
	{Reads | Writes | Letters | Internal, kmsg.ACLOperationDescribeConfigs, ""},
}

// Rights are all that an app needs: on its users' topics, on what it makes itself,
// on its group, and on its transactional ids. Those are of instances whose names
// nobody may know yet, and an instance ends what a dead one left open.
//
// To write without a transaction takes no right on the cluster: since Kafka 2.8,
// whoever may write to a topic may do so as an idempotent producer.
func (a *App) Rights() (all []Right) {
	var own []string
	for _, name := range a.names() {
		if a.Topics[name]&Internal != 0 {
			own = append(own, name)
			continue
		}
		all = append(all, rightsTo(a.Topics[name], Right{Kind: kmsg.ACLResourceTypeTopic, Name: name, Of: []string{name}})...)
	}
	for _, begin := range a.Patterns {
		r := Right{Kind: kmsg.ACLResourceTypeTopic, Name: begin, Prefixed: true, Of: []string{begin + "*"}}
		if begin == "" { // Kafka has another way to say that
			r.Name, r.Prefixed = "*", false
		}
		all = append(all, rightsTo(Reads, r)...)
	}
	if len(own)+len(a.Patterns) > 0 { // what patterns match is kept in a topic of the app's own
		all = append(all, rightsTo(Internal, Right{Kind: kmsg.ACLResourceTypeTopic, Name: a.Name + "-", Prefixed: true, Of: own})...)
	}
	all = append(all, Right{Kind: kmsg.ACLResourceTypeGroup, Name: a.Name, Operation: kmsg.ACLOperationRead, Of: []string{a.Name}})
	if a.ExactlyOnce {
		all = append(all, Right{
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

// rightsTo returns the rights that a use takes, each like r.
func rightsTo(use Use, r Right) (list []Right) {
	for _, n := range needs {
		if use&n.use == 0 {
			continue
		}
		if i := slices.IndexFunc(list, func(r Right) bool { return r.Operation == n.operation }); i >= 0 {
			continue // what cannot be done without comes first
		}
		r.Operation, r.Without = n.operation, n.without
		list = append(list, r)
	}
	return list
}

// operations are as Kafka's tools call them.
var operations = map[kmsg.ACLOperation]string{
	kmsg.ACLOperationCreate: "Create", kmsg.ACLOperationRead: "Read", kmsg.ACLOperationWrite: "Write", kmsg.ACLOperationDelete: "Delete",
	kmsg.ACLOperationDescribeConfigs: "DescribeConfigs",
}

// OperationName is the operation's name, as kafka-acls.sh takes it.
func (r Right) OperationName() string { return operations[r.Operation] }
