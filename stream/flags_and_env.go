package stream

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/runtime/queryservice/access"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// FromEnv reads a Config from environment variables. Unset variables keep their defaults, and an invalid value returns
// an error that names the variable.
//
//   - Identity: WEIR_BROKERS (comma-separated), WEIR_ID, WEIR_INSTANCE
//   - Processing: WEIR_GUARANTEE (exactly_once or at_least_once), WEIR_COMMIT_INTERVAL (such as 100ms),
//     WEIR_WORKERS, WEIR_MEMORY_LIMIT (bytes, or such as 512MiB), WEIR_SESSION_TIMEOUT, WEIR_TRANSACTION_TIMEOUT
//   - Order: WEIR_ORDER_WAIT, WEIR_REPARTITION_FORMAT (has no effect)
//   - State: WEIR_STATE_DIR, WEIR_REPLICATION, WEIR_CHECKPOINT_AGE, WEIR_STATE_RETENTION, WEIR_STANDBYS,
//     WEIR_ZONE, WEIR_STANDBY_RATE, WEIR_INTERNAL_TOPIC_CONFIG (key=value,...)
//   - Changes to existing state: WEIR_DROP_STATE, WEIR_RESUME_WATERMARK
//   - Deployment: WEIR_DEPLOY, WEIR_ROLLBACK, WEIR_REPLAY_OUTPUTS, WEIR_REPLAY_INTO
//   - Interactive queries: WEIR_QUERIES, WEIR_QUERIES_ADDRESS, WEIR_QUERIES_STORES, WEIR_QUERIES_CLIENT_LIMIT
//   - Query security: WEIR_QUERIES_TLS_CERT, WEIR_QUERIES_TLS_KEY, WEIR_QUERIES_TLS_CA, WEIR_QUERIES_TLS_NAME,
//     WEIR_QUERIES_TOKEN, WEIR_QUERIES_TOKEN_FILE, WEIR_QUERIES_CLIENT_CA, WEIR_QUERIES_PEER_TOKEN,
//     WEIR_QUERIES_PEER_TOKEN_FILE, WEIR_QUERIES_OPTIONAL
//   - TLS: WEIR_TLS (true), and the files WEIR_TLS_CA, WEIR_TLS_CERT and WEIR_TLS_KEY
//   - SASL: WEIR_SASL (plain, scram-sha-256, scram-sha-512, oauthbearer or aws-msk-iam), WEIR_SASL_USER and
//     WEIR_SASL_PASSWORD (the client ID and secret for oauthbearer), WEIR_SASL_TOKEN_URL, WEIR_SASL_SCOPE,
//     WEIR_SASL_TOKEN_FILE, WEIR_SASL_EXTENSIONS, WEIR_AWS_CREDENTIALS_COMMAND, WEIR_AWS_CREDENTIALS_FILE
//   - Kafka client: WEIR_COMPRESSION, WEIR_MAX_REQUEST_SIZE, WEIR_RACK
func FromEnv() (Config, error) {
	v := settings.Values{}
	if err := v.Env(os.LookupEnv); err != nil {
		return Config{}, errclass.Refused(err)
	}
	return configOf(v)
}

// configOf converts parsed settings to a Config.
func configOf(v settings.Values) (Config, error) {
	client, err := v.Client()
	watermarks, werr := parseWatermarks(v.List("resume-watermark"))
	c := Config{
		Brokers: v.List("brokers"), Client: client, ID: v.Text("id"), Instance: v.Text("instance"), StateDir: v.Text("state-dir"),
		CommitInterval: v.Duration("commit-interval"), Workers: v.Number("workers"), MemoryLimit: v.Bytes("memory-limit"),
		Replication: v.Number("replication"), SessionTimeout: v.Duration("session-timeout"),
		TransactionTimeout: v.Duration("transaction-timeout"), CheckpointAge: v.Duration("checkpoint-age"),
		StateRetention: v.Duration("state-retention"), InternalTopicConfig: v.Pairs("internal-topic-config"),
		RepartitionFormat: v.Number("repartition-format"), OrderWait: v.Duration("order-wait"),
		Standbys: v.Number("standbys"), Zone: v.Text("zone"), StandbyRate: v.Bytes("standby-rate"),
		Queries: v.Text("queries"), QueriesAddress: v.Text("queries-address"), QueriesSecurity: QuerySecurity(access.FromSettings(v)),
		QueriesStores: v.List("queries-stores"), QueriesClientLimit: v.Number("queries-client-limit"),
		DropState: v.List("drop-state"), ResumeWatermarks: watermarks,
		Deploy: v.Text("deploy"), Rollback: v.Text("rollback"), ReplayOutputs: v.On("replay-outputs"), ReplayInto: v.List("replay-into"),
	}
	if slices.Equal(c.QueriesStores, []string{"none"}) {
		c.QueriesStores = []string{}
	}
	if _, given := v["memory-limit"]; !given {
		c.MemoryLimit = defaultMemoryLimit(false)
	}
	if v.Text("guarantee") == AtLeastOnce.String() {
		c.Guarantee = AtLeastOnce
	}
	return c, errclass.Refused(errors.Join(err, werr))
}

// parseWatermarks parses the items of the setting resume-watermark: "time" or "task=time".
func parseWatermarks(items []string) (map[string]time.Time, error) {
	if len(items) == 0 {
		return nil, nil
	}
	watermarks := map[string]time.Time{}
	for _, item := range items {
		task, text, ok := strings.Cut(item, "=")
		if !ok {
			task, text = graph.AllTasks, item
		}
		at, err := time.Parse(time.RFC3339, text)
		if _, repeated := watermarks[task]; err != nil || repeated {
			return nil, fmt.Errorf("resume-watermark has the invalid or repeated item %q: expected a time such as 2025-01-31T12:00:00Z, "+
				"or a task and a time, such as 0_1=2025-01-31T12:00:00Z", item)
		}
		watermarks[task] = at
	}
	return watermarks, nil
}

// mainFlags are the flags that Main adds to those of the job.
type mainFlags struct {
	once, verbose bool
	config        string
	settings      map[string]*flag.Flag // flags by setting name
	jobFlags      []*flag.Flag          // flags defined by the job itself
}

// register defines Weir's flags, skipping names that the job already uses. Those settings remain available through the
// environment and the configuration file.
func (m *mainFlags) register(flags *flag.FlagSet) {
	m.jobFlags = definedFlags(flags)
	isFree := func(name string) bool { return flags.Lookup(name) == nil }
	m.settings = map[string]*flag.Flag{}
	for _, s := range settings.All {
		if isFree(s.Name) {
			help := s.Help + "; or " + s.Env()
			if s.Default != "" {
				help += " (default " + s.Default + ")"
			}
			if s.Kind == settings.Switch {
				flags.Var(new(switchFlag), s.Name, help)
			} else {
				flags.String(s.Name, "", help)
			}
			m.settings[s.Name] = flags.Lookup(s.Name)
		}
	}
	if isFree("once") {
		flags.BoolVar(&m.once, "once", false, "process the input up to its current end, close all windows and exit")
	}
	if isFree("v") {
		flags.BoolVar(&m.verbose, "v", false, "verbose logging; same as -log-level debug")
	}
	if isFree("config") {
		flags.StringVar(&m.config, "config", "", "YAML configuration `file` whose keys are the flag names; or WEIR_CONFIG")
	}
}

func definedFlags(flags *flag.FlagSet) (list []*flag.Flag) {
	flags.VisitAll(func(f *flag.Flag) { list = append(list, f) })
	return list
}

// switchFlag is a boolean flag that keeps its text, so that package settings validates it.
type switchFlag string

func (s *switchFlag) String() string   { return string(*s) }
func (s *switchFlag) IsBoolFlag() bool { return true }
func (s *switchFlag) Set(text string) error {
	*s = switchFlag(text)
	return nil
}

// joinSwitchValues rewrites "-tls true" as "-tls=true". Package flag accepts either that form or a bare "-tls" for one
// flag, but not both.
func joinSwitchValues(flags *flag.FlagSet, args []string) []string {
	args = slices.Clone(args)
	for i := 0; i+1 < len(args) && strings.HasPrefix(args[i], "-") && args[i] != "--"; i++ {
		f := flags.Lookup(strings.TrimLeft(args[i], "-"))
		if f == nil { // it includes its value, or is unknown
			continue
		}
		if _, ok := f.Value.(*switchFlag); ok && !strings.HasPrefix(args[i+1], "-") {
			args = slices.Replace(args, i, i+2, args[i]+"="+args[i+1])
		} else if b, ok := f.Value.(interface{ IsBoolFlag() bool }); !ok || !b.IsBoolFlag() {
			i++ // skip its value
		}
	}
	return args
}

// values reads the settings. Flags override the environment, which overrides the configuration file.
func (m *mainFlags) values(flags *flag.FlagSet) (settings.Values, error) {
	v := settings.Values{}
	var errs []error
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) {
		given[f.Name] = true
		if m.settings[f.Name] != nil {
			errs = append(errs, v.Set(f.Name, f.Value.String(), "flag -"+f.Name))
		}
	})
	if flags.NArg() > 0 {
		errs = append(errs, fmt.Errorf("unexpected argument %q; flags after it are not read", flags.Arg(0)))
	}
	errs = append(errs, v.Env(os.LookupEnv))
	if m.config == "" {
		m.config = os.Getenv("WEIR_CONFIG")
	}
	if m.config != "" {
		jobValues, err := v.File(m.config)
		errs = append(errs, err)
		for name, value := range jobValues {
			isJobFlag := slices.ContainsFunc(m.jobFlags, func(f *flag.Flag) bool { return f.Name == name })
			switch {
			case !isJobFlag:
				errs = append(errs, fmt.Errorf("%s: the job has no flag %q", value.Origin, name))
			case !given[name]:
				if err := flags.Set(name, value.Text); err != nil {
					errs = append(errs, fmt.Errorf("%s: %s: %w", value.Origin, name, err))
				}
			}
		}
	}
	if m.verbose {
		errs = append(errs, v.Set("log-level", "debug", "flag -v"))
	}
	return v, errclass.Refused(errors.Join(errs...))
}
