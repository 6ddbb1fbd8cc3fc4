// Package dev implements streamrun dev, which runs a job on an embedded broker, loads its input from files and displays
// its results.
package dev

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/console"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileexport"
	"github.com/weirstream/weir/internal/data/durable"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/stream"
)

// options are the flags of dev.
type options struct {
	once           bool
	brokers        []string
	stateDir       string
	keep           bool
	data           string
	workers        int
	partitions     int32
	commitInterval time.Duration
	guarantee      string
	metricsAddr    string
	consoleAddr    string
	verbose        bool
	plain          bool
	loads          []string
	saveFlags      []string
	columns        string
	speed          float64

	saves      []fileexport.Spec // made from saveFlags
	connection settings.Values   // the settings.Connection values for --brokers; empty for the embedded broker
	client     []kgo.Opt         // made from connection
	batches    kgo.Opt           // limits what streamrun itself fetches
}

// Command returns the streamrun dev command.
func Command() *cobra.Command {
	var o options
	var clientFlags *cli.Settings
	cmd := &cobra.Command{
		Use:   "dev [flights|wordcount|JOB] [flags] [-- the job's own flags]",
		Short: "Run a job on an embedded broker, with files as input, and show its results",
		Long: `dev starts an embedded broker, creates the job's topics, loads input records and runs the job with exactly-once
processing. It shows committed results and the job's health: in a live view on a terminal, otherwise as plain
lines. It also serves a web console (see streamrun console) and prints its address. Press Ctrl-C to stop.

Two built-in examples include their own data:
  flights    (default) hourly departures per New York airport and activity sessions per aircraft;
             late records go to separate topics
  wordcount  word counts of a speech

` + cli.JobHelp + `

--load topic=file loads a .csv, .jsonl, .msgpack or .txt file and converts it to the topic's encoding. Append
'?key=column&time=column' to choose each record's key and timestamp. For CSV files without a header, name the
columns with --columns (all files) or '?columns=' (one file). For a SQL table, the key and timestamp default to
its PRIMARY KEY and WATERMARK columns, and empty and NA cells are NULL.

--save topic=file writes the committed records of a result topic to a .jsonl or .csv file when the job has stopped,
one value per line. Append '?key=column&time=column' to add the key and timestamp, and '?latest' to keep only the
last value of each key.

A second run with the same --state-dir resumes where the first one stopped. With --brokers, the job runs on a
Kafka cluster instead of the embedded broker, and the TLS, SASL and other client settings apply.`,
		Example: `  streamrun dev --once                          # process January 2013 and verify the results
  streamrun dev --once --data full              # process the whole year
  streamrun dev --data full --state-dir ./demo  # keep state across restarts
  streamrun dev --brokers localhost:9092        # use an existing Kafka cluster
  streamrun dev ./jobs/clickstream --load 'clicks=clicks.jsonl?key=visitor&time=at'
  streamrun dev wordcount --once --save 'counts=counts.csv?key=word&latest'
  streamrun dev report.sql --load flights=flights.csv --save 'delays=delays.jsonl?latest' --once`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return cli.OneJob(cmd, args)
		},
		ValidArgs: []string{"flights", "wordcount"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := errors.Join(o.validate(cmd), o.readConnection(cmd, clientFlags)); err != nil {
				return err
			}
			name := "flights"
			if len(args) > 0 {
				name = args[0]
			}
			if name != "flights" && name != "wordcount" {
				if !cli.IsJob(name) && !program.IsSQL(name) {
					return fmt.Errorf("no example, package or directory named %q: specify flights, wordcount or the path of a job", name)
				}
				return runUserJob(cmd, name, args[1:], &o)
			}
			if err := o.validateForExample(name); err != nil {
				return err
			}
			return runExample(cmd, name, &o)
		},
	}
	o.register(cmd.Flags())
	clientFlags = cli.AddClientSettings(cmd)
	return cmd
}

// register defines the flags.
func (o *options) register(f *pflag.FlagSet) {
	f.BoolVar(&o.once, "once", false, "process the loaded input, close all windows, verify an example's results and exit")
	f.StringSliceVar(&o.brokers, "brokers", nil, "run on Kafka at `host:port,...` instead of the embedded broker")
	f.StringVar(&o.stateDir, "state-dir", "", "`directory` for state and the embedded broker's log (default: a temporary directory)")
	f.BoolVar(&o.keep, "keep", false, "keep the temporary directory on exit")
	f.StringVar(&o.data, "data", "", "example input: month (default), full or a CSV file for flights; a text file for wordcount")
	f.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "number of worker goroutines that run tasks")
	f.Int32Var(&o.partitions, "partitions", 1, "partition count of created topics")
	f.DurationVar(&o.commitInterval, "commit-interval", 100*time.Millisecond, "time between commits under load")
	f.StringVar(&o.guarantee, "guarantee", stream.ExactlyOnce.String(), "processing guarantee: exactly_once or at_least_once")
	f.StringVar(&o.metricsAddr, "metrics-addr", "127.0.0.1:0", "serve /metrics, /healthz and /readyz on `host:port`; port 0 "+
		"picks a free port")
	f.StringVar(&o.consoleAddr, "console-addr", console.DefaultAddress, "serve the web console on this loopback `host:port`")
	f.StringArrayVar(&o.loads, "load", nil, "load `topic=file` before the job runs; repeatable")
	f.StringArrayVar(&o.saveFlags, "save", nil, "write `topic=file` when the job has stopped; repeatable")
	f.StringVar(&o.columns, "columns", "", "column `names` for all CSV files without a header, for example id,at,name")
	f.Float64Var(&o.speed, "speed", 0, "replay input at this `multiple` of event-time speed; 0 loads as fast as possible")
	f.BoolVar(&o.plain, "plain", false, "print plain lines instead of the live view")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "enable debug logging")
}

// validateForExample rejects flags that do not apply to a built-in example.
func (o *options) validateForExample(name string) error {
	switch isTable := name == "flights" && !slices.Contains([]string{"", "month", "full"}, o.data); {
	case len(o.loads) > 0:
		return errors.New("--load does not apply to the built-in examples; choose their input with --data")
	case o.speed > 0:
		return errors.New("--speed does not apply to the built-in examples; it replays the files that --load gives to your own job")
	case o.columns != "" && !isTable:
		return errors.New("--columns requires a CSV file: pass one with --data for the flights example, or with --load for your own job")
	}
	return o.parseSaves(o.data)
}

// validate reports all invalid flag values.
func (o *options) validate(cmd *cobra.Command) error {
	var errs []error
	if _, err := o.parseGuarantee(); err != nil {
		errs = append(errs, err)
	}
	if err := console.CheckAddress(o.consoleAddr); err != nil {
		errs = append(errs, fmt.Errorf("invalid --console-addr: %w", err))
	}
	if o.workers < 1 {
		errs = append(errs, fmt.Errorf("invalid --workers %d: must be at least 1", o.workers))
	}
	if o.partitions < 1 {
		errs = append(errs, fmt.Errorf("invalid --partitions %d: must be at least 1", o.partitions))
	}
	if o.speed < 0 {
		errs = append(errs, fmt.Errorf("invalid --speed %v: must not be negative", o.speed))
	}
	if o.speed > 0 && o.once {
		errs = append(errs, errors.New("--speed cannot be combined with --once, which processes only the records present at startup"))
	}
	if o.commitInterval <= 0 {
		errs = append(errs, fmt.Errorf("invalid --commit-interval %v: must be positive", o.commitInterval))
	}
	if cmd.Flags().Changed("brokers") && len(o.brokers) == 0 {
		errs = append(errs, errors.New("--brokers is empty"))
	}
	if cmd.Flags().Changed("columns") && o.columns == "" {
		errs = append(errs, errors.New("--columns is empty: list all column names, for example id,at,name"))
	}
	return errors.Join(errs...)
}

// readConnection reads the Kafka client settings. The embedded broker needs none, so it ignores those in the environment.
func (o *options) readConnection(cmd *cobra.Command, flags *cli.Settings) error {
	v, _, err := flags.Values()
	o.connection, o.batches = settings.Values{}, cli.LimitBatches(v)
	if len(o.brokers) == 0 {
		for _, s := range settings.Connection {
			if cmd.Flags().Changed(s.Name) {
				return fmt.Errorf("--%s requires --brokers", s.Name)
			}
			o.connection[s.Name] = settings.Value{} // hides the environment variable from the job
		}
		return nil
	}
	if err != nil {
		return err
	}
	for _, s := range settings.Connection {
		o.connection[s.Name] = v[s.Name]
	}
	o.client, err = o.connection.Client()
	return err
}

// ownClient returns the options of streamrun's own clients, as opposed to the job's.
func (o *options) ownClient() []kgo.Opt { return append([]kgo.Opt{o.batches}, o.client...) }

func (o *options) parseGuarantee() (stream.Guarantee, error) {
	for _, g := range []stream.Guarantee{stream.ExactlyOnce, stream.AtLeastOnce} {
		if g.String() == o.guarantee {
			return g, nil
		}
	}
	return 0, fmt.Errorf("invalid --guarantee %q: must be %s or %s", o.guarantee, stream.ExactlyOnce, stream.AtLeastOnce)
}

// runExample runs a built-in example until it finishes or the command is canceled.
func runExample(cmd *cobra.Command, name string, o *options) (err error) {
	defer func() {
		if err != nil {
			err = cli.Failed(err)
		}
	}()
	s := newSession(cmd, o)
	if s.job, err = newJob(cmd.Context(), name, o, s.out); err != nil {
		return err
	}
	var done func() error
	if s.dir, done, err = openWorkDir(o); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	return s.run(cmd.Context())
}

// openWorkDir creates and locks the working directory. done unlocks it, and removes a temporary directory unless --keep
// is set.
func openWorkDir(o *options) (dir string, done func() error, err error) {
	dir = o.stateDir
	temporary := dir == ""
	if temporary {
		if dir, err = os.MkdirTemp("", "streamrun-"); err != nil {
			return "", nil, fmt.Errorf("cannot create a temporary directory: %w; set --state-dir", err)
		}
	} else if err = durable.MkdirPrivate(vfs.Default, dir); err != nil {
		return "", nil, fmt.Errorf("cannot create --state-dir: %w", err)
	}
	lock, err := vfs.Default.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		return "", nil, fmt.Errorf("%s is in use: another streamrun may be running there; choose another --state-dir (%w)", dir, err)
	}
	return dir, func() error {
		err := lock.Close()
		if temporary && !o.keep {
			err = errors.Join(err, os.RemoveAll(dir))
		}
		return err
	}, nil
}

// newLog returns a compact logger that omits the date and the INFO level.
func newLog(w io.Writer, level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		switch {
		case len(groups) > 0:
		case a.Key == slog.TimeKey:
			a.Value = slog.StringValue(a.Value.Time().Format("15:04:05"))
		case a.Key == slog.LevelKey && a.Value.String() == slog.LevelInfo.String():
			return slog.Attr{}
		}
		return a
	}}))
}
