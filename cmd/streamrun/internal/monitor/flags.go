package monitor

import (
	"cmp"
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
)

// QueryPortHelp is the help text for the flags that reach the instances.
const QueryPortHelp = `The instances are found through the brokers. If this machine cannot reach them, forward the query
port of one and pass it with --at. For a secured port, set WEIR_QUERIES_TOKEN or a client certificate, as for get.`

// TargetHelp is the help text for the APP|JOB argument.
const TargetHelp = `With APP, the instances describe the job on their query port, so no binary is needed. If none does, only the outline
that the brokers have is known.

` + cli.AppHelp

// Flags holds the connection flags of a command that observes a job.
type Flags struct {
	connection *cli.Connection
	at         string
	useTLS     bool
}

// AddFlags adds the flags for the brokers and the query ports to cmd.
func AddFlags(cmd *cobra.Command) *Flags {
	f := &Flags{connection: cli.AddConnection(cmd, cli.QueryClientSettings...)}
	cmd.Flags().StringVar(&f.at, "at", "", "use the query port at `host:port` instead of the advertised ones")
	cmd.Flags().BoolVar(&f.useTLS, "queries-tls", false, "use TLS for queries (default: true with a token or another --queries-tls flag)")
	return f
}

// Open connects to the brokers and opens target, which is a job or the name of an application. The caller must call done.
func (f *Flags) Open(cmd *cobra.Command, target string, jobArgs []string) (m *Monitor, done func(), err error) {
	if !cli.IsJob(target) && !program.IsSQL(target) && len(jobArgs) == 0 {
		return f.openByName(cmd, target)
	}
	v, own, err := cli.SettingsOf(cmd).Brokers()
	if err != nil {
		return nil, nil, err
	}
	if err := cli.ExportID(v); err != nil {
		return nil, nil, err
	}
	job, err := cli.OpenJob(cmd, target, nil, own, jobArgs)
	if err != nil {
		return nil, nil, err
	}
	c := f.connection
	done = func() {
		c.Close()
		job.Close()
	}
	if _, err := c.Connect(cmd.Context()); err != nil {
		job.Close()
		return nil, nil, err
	}
	queries, err := f.newQueryClient(cmd, job.Job.Topology.App, v)
	if err != nil {
		done()
		return nil, nil, err
	}
	return New(job.Job.Topology, c.Client, queries, RunIn(job.Program, v, job.Flags)), done, nil
}

func (f *Flags) openByName(cmd *cobra.Command, name string) (m *Monitor, done func(), err error) {
	c := f.connection
	v, err := c.Connect(cmd.Context())
	if err != nil {
		return nil, nil, err
	}
	name = cmp.Or(v.Text("id"), name)
	queries, err := f.newQueryClient(cmd, name, v)
	if err == nil {
		m, err = openApp(cmd.Context(), name, c.Client, queries)
		err = cli.Failed(err)
	}
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return m, c.Close, nil
}

func (f *Flags) newQueryClient(cmd *cobra.Command, app string, v settings.Values) (*get.Client, error) {
	cfg := get.ClientConfig{App: app, Admin: f.connection.Admin, At: f.at, Settings: v, Log: cmd.ErrOrStderr()}
	if cmd.Flags().Changed("queries-tls") {
		cfg.TLS = &f.useTLS
	}
	return get.NewClient(cfg)
}
