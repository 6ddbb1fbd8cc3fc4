package deploy

import (
	"errors"

	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/settings"
)

// Command is the name of the deploy command in a job's binary.
const Command = "deploy"

// Options are the arguments of a deployment.
type Options struct {
	Dest string `json:"dest"`          // directory or URL for its savepoints
	Dir  string `json:"dir,omitempty"` // holds the scratch space, which a later attempt reuses; by default a temporary directory does
	// LeaveTrash is set by a caller that starts the instances next, and calls EmptyTrash.
	LeaveTrash bool `json:"leave_trash,omitempty"`

	Rollback      string   `json:"rollback,omitempty"`       // the ID of the deployment to undo
	ReplayOutputs bool     `json:"replay_outputs,omitempty"` // the rollback restores that deployment's savepoint
	ReplayInto    []string `json:"replay_into,omitempty"`    // see restore.Options

	// AtStartup is set if the process goes on to run an instance, and Instance is the ID of that.
	AtStartup bool   `json:"-"`
	Instance  string `json:"-"`

	// Hook is called at each of Points. An error ends the deployment at once, as a crash would. Only tests set it.
	Hook func(restore.Point) error `json:"-"`
}

// OptionsOf returns the options that a job's settings ask for. Dest is empty if they ask for no deployment.
func OptionsOf(v settings.Values) Options {
	return Options{
		Dest: v.Text("deploy"), Dir: v.Text("state-dir"), Instance: v.Text("instance"),
		Rollback: v.Text("rollback"), ReplayOutputs: v.On("replay-outputs"), ReplayInto: v.List("replay-into"),
	}
}

func (o Options) startsInstances() bool { return o.AtStartup || o.LeaveTrash }

// Check validates the options without sending a request.
func (o Options) Check() error {
	switch {
	case o.Rollback != "" && o.Dest == "":
		return errors.New("rollback is a kind of deployment: also set deploy to the location for savepoints")
	case o.ReplayOutputs && o.Rollback == "":
		return errors.New("replay-outputs applies only to a rollback: also set rollback to the ID of the deployment to undo")
	case len(o.ReplayInto) > 0 && !o.ReplayOutputs:
		return errors.New("replay-into applies only to a rollback that restores a savepoint: also set replay-outputs")
	}
	return nil
}

// The points at which tests inject a crash, before those of the restore.
const (
	AfterFollow    restore.Point = "after the backfill has caught up"
	AfterSavepoint restore.Point = "after the savepoint"
	AfterDrain     restore.Point = "after the drain"
	AfterStop      restore.Point = "after the stop"
	AfterHandover  restore.Point = "after writing the handover"
)

// Points lists all points in order.
var Points = append([]restore.Point{AfterFollow, AfterSavepoint, AfterDrain, AfterStop, AfterHandover}, restore.Points...)

// BeforeStart is the point between a deployment at startup, also one with nothing to do, and the start of the instance.
const BeforeStart restore.Point = "before the start"

// crashError is the error of Options.Hook. The lease is left to expire after it.
type crashError struct{ error }

func (e crashError) Unwrap() error { return e.error }

func (d *deployment) reach(p restore.Point) error {
	if d.opts.Hook == nil {
		return nil
	}
	if err := d.opts.Hook(p); err != nil {
		return crashError{err}
	}
	return nil
}
