package stream

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/weirstream/weir/internal/job/settings"
)

// FromEnv returns the configuration that the environment gives. The variables
// are WEIR_BROKERS (comma-separated), WEIR_ID, WEIR_INSTANCE, WEIR_STATE_DIR,
// WEIR_GUARANTEE (exactly_once or at_least_once), WEIR_COMMIT_INTERVAL (as
// 100ms), WEIR_WORKERS, WEIR_MEMORY_LIMIT (bytes, or as 512MiB),
// WEIR_REPLICATION, WEIR_SESSION_TIMEOUT, WEIR_TRANSACTION_TIMEOUT,
// WEIR_CHECKPOINT_AGE, WEIR_STATE_RETENTION, WEIR_QUERIES,
// WEIR_QUERIES_ADDRESS, WEIR_TLS (true), WEIR_TLS_CA,
// WEIR_TLS_CERT and WEIR_TLS_KEY (files), WEIR_SASL (plain, scram-sha-256,
// scram-sha-512 or oauthbearer), WEIR_SASL_USER and WEIR_SASL_PASSWORD (for
// oauthbearer the client's id and secret), WEIR_SASL_TOKEN_URL and
// WEIR_SASL_SCOPE. What is not set has its default; what cannot be read is an
// error that names the variable.
func FromEnv() (Config, error) {
	v := settings.Values{}
	if err := v.Env(os.LookupEnv); err != nil {
		return Config{}, err
	}
	return configOf(v)
}

// configOf is the configuration that settings make.
func configOf(v settings.Values) (Config, error) {
	client, err := v.Client()
	c := Config{
		Brokers: v.List("brokers"), Client: client, ID: v.Text("id"), Instance: v.Text("instance"), StateDir: v.Text("state-dir"),
		CommitInterval: v.Duration("commit-interval"), Workers: v.Number("workers"), MemoryLimit: v.Bytes("memory-limit"),
		Replication: v.Number("replication"), SessionTimeout: v.Duration("session-timeout"),
		TransactionTimeout: v.Duration("transaction-timeout"), CheckpointAge: v.Duration("checkpoint-age"),
		StateRetention: v.Duration("state-retention"),
		Standbys:       v.Number("standbys"), Zone: v.Text("zone"), StandbyRate: v.Bytes("standby-rate"),
		Queries: v.Text("queries"), QueriesAddress: v.Text("queries-address"),
	}
	if _, given := v["memory-limit"]; !given {
		c.MemoryLimit = memoryFor(false)
	}
	if v.Text("guarantee") == AtLeastOnce.String() {
		c.Guarantee = AtLeastOnce
	}
	return c, err
}

// mainFlags are the flags that Main adds to those of the job.
type mainFlags struct {
	once, verbose bool
	config        string
	texts         map[string]*string // by setting
	own           []*flag.Flag       // of the job
}

// register adds the flags, except where the job has one of that name: its own
// stands, and the setting can still be made in the environment or a file.
func (m *mainFlags) register(flags *flag.FlagSet) {
	flags.VisitAll(func(f *flag.Flag) { m.own = append(m.own, f) })
	isFree := func(name string) bool { return flags.Lookup(name) == nil }
	m.texts = map[string]*string{}
	for _, s := range settings.All {
		if isFree(s.Name) {
			help := s.Help + "; or " + s.Env()
			if s.Default != "" {
				help += " (default " + s.Default + ")"
			}
			m.texts[s.Name] = flags.String(s.Name, "", help)
		}
	}
	if isFree("once") {
		flags.BoolVar(&m.once, "once", false, "process what the sources hold now, close all windows and end")
	}
	if isFree("v") {
		flags.BoolVar(&m.verbose, "v", false, "log more: -log-level debug")
	}
	if isFree("config") {
		flags.StringVar(&m.config, "config", "", "YAML `file` with settings, named like these flags; or WEIR_CONFIG")
	}
}

// values reads the settings: flags go before the environment, and that before
// the file.
func (m *mainFlags) values(flags *flag.FlagSet) (settings.Values, error) {
	v := settings.Values{}
	var errs []error
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) {
		given[f.Name] = true
		if text := m.texts[f.Name]; text != nil {
			errs = append(errs, v.Set(f.Name, *text, "flag -"+f.Name))
		}
	})
	errs = append(errs, v.Env(os.LookupEnv))
	if m.config == "" {
		m.config = os.Getenv("WEIR_CONFIG")
	}
	if m.config != "" {
		own, err := v.File(m.config)
		errs = append(errs, err)
		for name, value := range own {
			isOwn := slices.ContainsFunc(m.own, func(f *flag.Flag) bool { return f.Name == name })
			switch {
			case !isOwn:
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
	return v, errors.Join(errs...)
}
