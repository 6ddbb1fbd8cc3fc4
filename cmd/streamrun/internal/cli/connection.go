package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/fetchwakeup"
)

// A Connection is what a command about an app on a cluster works with.
type Connection struct {
	Client   *kgo.Client
	Admin    *kadm.Client
	App      string             // its name
	Topology *describe.Topology // nil if only the name was given

	flags *Settings
}

// AddConnection gives a command the flags of brokers.
func AddConnection(cmd *cobra.Command) *Connection {
	return &Connection{flags: AddSettings(cmd, append(connection, "id")...)}
}

// Connect makes the client, and sees whether a broker answers.
func (c *Connection) Connect(ctx context.Context, opts ...kgo.Opt) (settings.Values, error) {
	v, _, err := c.flags.Brokers()
	if err != nil {
		return nil, err
	}
	options, err := ClientOptions(v)
	if err != nil {
		return nil, err
	}
	if c.Client, err = kgo.NewClient(append(options, opts...)...); err != nil {
		return nil, Failed(err)
	}
	c.Admin = kadm.NewClient(c.Client)
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := client.Reach(ctx, c.Client); err != nil {
		c.Close()
		return nil, Failed(Unreached(v.Text("brokers"), err))
	}
	return v, nil
}

// Unreached says why no broker of a list was reached.
func Unreached(brokers string, err error) error {
	var other *client.MismatchError
	if errors.As(err, &other) {
		return err
	}
	return fmt.Errorf("no broker answers at %s: is Kafka running there? (%w)", brokers, err)
}

// ClientOptions are those of every client of streamrun.
func ClientOptions(v settings.Values) ([]kgo.Opt, error) {
	own, err := v.Client()
	return append([]kgo.Opt{
		kgo.SeedBrokers(v.List("brokers")...), kgo.ClientID("streamrun"), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()), fetchwakeup.Opt(),
	}, own...), err
}

// Close closes the client.
func (c *Connection) Close() {
	if c.Client != nil {
		c.Client.Close()
	}
}

// Open is Connect, for a command about the app that target names: a job, or
// else the name of an app.
func (c *Connection) Open(ctx context.Context, target string, args ...string) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	if !IsJob(target) {
		c.App = cmp.Or(v.Text("id"), target)
		return nil
	}
	return c.describe(ctx, v, target, args)
}

// OpenJob is Open for a command that must know the topology.
func (c *Connection) OpenJob(ctx context.Context, target string, args ...string) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	return c.describe(ctx, v, target, args)
}

func (c *Connection) describe(ctx context.Context, v settings.Values, target string, args []string) error {
	if id := v.Text("id"); id != "" {
		if err := os.Setenv("WEIR_ID", id); err != nil { // the job is asked under it
			return err
		}
	}
	p, err := program.Open(ctx, target, args...)
	if err != nil {
		return Failed(err)
	}
	defer p.Close()
	c.Topology, c.App = p.Job.Topology, p.Job.Topology.App
	return nil
}
