package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/kafka/client"
)

// A Connection holds a command's Kafka clients and identifies the application that the command operates on.
type Connection struct {
	Client   *kgo.Client
	Admin    *kadm.Client
	App      string             // application name
	Topology *describe.Topology // nil if only the name was given

	KeepJob bool // makes Open set Job
	Job     *Job // nil if only the name was given; its binary exists until Close

	flags *Settings
}

// AddConnection adds the broker connection flags and the flags of any further settings to cmd, and returns an unopened
// Connection that uses them.
func AddConnection(cmd *cobra.Command, further ...string) *Connection {
	return &Connection{flags: AddSettings(cmd, append(append(connectionSettings(), "id"), further...)...)}
}

// AddBrokerSettings adds the broker connection flags to a command that also works without brokers.
func AddBrokerSettings(cmd *cobra.Command) *Settings {
	return AddSettings(cmd, connectionSettings()...)
}

// Connect creates the Kafka clients and checks that a broker responds within 10 seconds.
func (c *Connection) Connect(ctx context.Context, opts ...kgo.Opt) (settings.Values, error) {
	v, _, err := c.flags.Brokers()
	if err != nil {
		return nil, err
	}
	options, err := ClientOptions(v)
	if err != nil {
		return nil, err
	}
	if c.Client, err = client.NewKgo(slices.Concat(options, opts)...); err != nil {
		return nil, Failed(err)
	}
	c.Admin = kadm.NewClient(c.Client)
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := client.Reach(ctx, c.Client); err != nil {
		c.Close()
		return nil, Failed(ConnectError(v.Text("brokers"), err))
	}
	return v, nil
}

// ConnectError adds the broker addresses to a connection error. A client.MismatchError is returned unchanged, because
// it already names the cause.
func ConnectError(brokers string, err error) error {
	var other *client.MismatchError
	if errors.As(err, &other) {
		return err
	}
	return fmt.Errorf("cannot reach a broker at %s; check that Kafka is running there (%w)", brokers, err)
}

// ClientOptions returns the options shared by all of streamrun's Kafka clients.
func ClientOptions(v settings.Values) ([]kgo.Opt, error) {
	own, err := v.Client()
	return append([]kgo.Opt{
		kgo.SeedBrokers(v.List("brokers")...), kgo.ClientID("streamrun"), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()), LimitBatches(v),
	}, own...), err
}

// LimitBatches returns the option that limits a command's fetched batches by memory-limit, as it does those of a job.
func LimitBatches(v settings.Values) kgo.Opt {
	if _, given := v["memory-limit"]; !given {
		return client.LimitBatches(0)
	}
	return client.LimitBatches(v.Bytes("memory-limit"))
}

// Close closes the client.
func (c *Connection) Close() {
	if c.Client != nil {
		c.Client.Close()
	}
	if c.Job != nil {
		c.Job.Close()
	}
}

// Open connects to the brokers and resolves target, which is a job or an application name.
func (c *Connection) Open(ctx context.Context, target string, args ...string) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	if !IsJob(target) {
		c.App = cmp.Or(v.Text("id"), target)
		return nil
	}
	err = c.describe(ctx, v, target, args)
	if err != nil && !isPath(target) {
		return Failed(fmt.Errorf("%w\n%s was taken for a job because it exists in the current directory; if it is the application's "+
			"name, run the command from another directory", err, target))
	}
	return err
}

// OpenJob is like Open, but target must be a job, so Topology is always set.
func (c *Connection) OpenJob(ctx context.Context, target string, args ...string) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	return c.describe(ctx, v, target, args)
}

// OpenOutline is like Open, but for an application name it sets Topology to the outline that the brokers have.
func (c *Connection) OpenOutline(ctx context.Context, target string, args ...string) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	if IsJob(target) || program.IsSQL(target) || len(args) > 0 {
		return c.describe(ctx, v, target, args)
	}
	c.App = cmp.Or(v.Text("id"), target)
	if c.Topology, err = inspect.Outline(ctx, c.Client, c.App); err == nil {
		return nil
	}
	if c.describe(ctx, v, target, nil) == nil { // an import path need not have a slash
		return nil
	}
	return Failed(fmt.Errorf("app %s: %w; check the name, or specify the JOB instead", c.App, err))
}

// ExportID puts the id setting, if any, into the environment, so that the job process that reports the topology inherits it.
func ExportID(v settings.Values) error {
	if id := v.Text("id"); id != "" {
		return os.Setenv("WEIR_ID", id)
	}
	return nil
}

func (c *Connection) describe(ctx context.Context, v settings.Values, target string, args []string) error {
	if err := ExportID(v); err != nil {
		return err
	}
	p, err := program.Open(ctx, target, args...)
	if err != nil {
		return Failed(err)
	}
	if c.KeepJob {
		c.Job = &Job{Program: p, Values: v, Flags: args}
	} else {
		p.Close()
	}
	c.Topology, c.App = p.Job.Topology, p.Job.Topology.App
	return nil
}
