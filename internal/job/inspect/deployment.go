package inspect

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// A Deployment is the unfinished deployment of an application, or else its last one.
type Deployment struct {
	ID       string `json:"id"`
	Complete bool   `json:"complete"`
	Stopped  bool   `json:"stopped"` // the instances wait for it
	Status   string `json:"status"`  // the last step and progress that it has reported
}

// LastDeployment returns nil if the application has had no deployment, or if its inventory may not be read.
func LastDeployment(ctx context.Context, cl *kgo.Client, app string) (*Deployment, error) {
	inv, _, _, err := (&inventory.Log{Topic: inventory.TopicOf(app), Options: cl.Opts()}).Read(ctx)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.TopicAuthorizationFailed):
	case inv == nil:
		return nil, err
	case inv.Deploying != nil:
		d := inv.Deploying
		return &Deployment{ID: d.ID, Stopped: d.Stop, Status: strings.TrimSuffix(d.Step+": "+d.Progress, ": ")}, nil
	case inv.Deployed != nil:
		return &Deployment{ID: inv.Deployed.ID, Complete: true, Status: "complete"}, nil
	}
	return nil, nil
}
