package inspect

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// A Deployment is the unfinished deployment of an application, or else its last one.
type Deployment struct {
	ID       string `json:"id"`
	Complete bool   `json:"complete"`
	Stopped  bool   `json:"stopped"` // the instances wait for it
	Status   string `json:"status"`  // the last step and progress that it has reported

	// Outage and Remedy explain a group without members. They are empty if no deployment keeps instances from running.
	Outage string `json:"-"`
	Remedy string `json:"-"`
}

// Inventory returns nil if the application has no inventory, or if it may not be read.
func Inventory(ctx context.Context, cl *kgo.Client, app string) (*inventory.Inventory, error) {
	inv, _, _, err := (&inventory.Log{Topic: inventory.TopicOf(app), Options: cl.Opts()}).Read(ctx)
	if errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, nil
	}
	return inv, err
}

// LastDeployment returns nil if the application has had no deployment, or if its inventory may not be read.
func LastDeployment(ctx context.Context, cl *kgo.Client, app string) (*Deployment, error) {
	inv, err := Inventory(ctx, cl, app)
	return DeploymentOf(inv), err
}

// RollbackOf says how to let a replaced release run again. It is empty if there is none, or while a deployment has stopped all instances.
func RollbackOf(inv *inventory.Inventory) string {
	if inv == nil || inv.Deployed == nil || len(inv.Replaced) == 0 || (inv.Deploying != nil && inv.Deploying.Stop) {
		return ""
	}
	return savepoint.RollbackRemedy(inv.Deployed).In(remedy.Go)
}

// DeploymentOf returns nil if inv is nil or records no deployment.
func DeploymentOf(inv *inventory.Inventory) (d *Deployment) {
	switch {
	case inv == nil:
		return nil
	case inv.Deploying != nil:
		open := inv.Deploying
		d = &Deployment{ID: open.ID, Stopped: open.Stop, Status: strings.TrimSuffix(open.Step+": "+open.Progress, ": ")}
	case inv.Deployed != nil:
		d = &Deployment{ID: inv.Deployed.ID, Complete: true, Status: "complete"}
	default:
		return nil
	}
	switch last := inv.Deployed; {
	case d.Stopped:
		d.Outage = fmt.Sprintf("Deployment %s has stopped the instances, and is not complete (%s).", d.ID, d.Status)
		d.Remedy = "Wait while it makes progress. If its process has ended, run the same deployment again."
	case last != nil && len(inv.Replaced) > 0:
		d.Outage = fmt.Sprintf("Deployment %s is complete, but its release %s has not started or has stopped. Instances of the releases "+
			"that were replaced stay idle.", last.ID, last.Release)
		d.Remedy = "Start the deployed release, or read its log if it fails. To go back to the previous release, " + RollbackOf(inv) + "."
	}
	return d
}
