package cli

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/job/settings"
)

// connectionSettings returns the names of the settings needed to connect to brokers.
func connectionSettings() []string {
	names := []string{"brokers"}
	for _, s := range settings.Connection {
		names = append(names, s.Name)
	}
	return names
}

// Settings reads a command's settings from flags, environment variables and the configuration file.
type Settings struct {
	flags  *pflag.FlagSet
	config string
	own    []string // see AddOwn
}

// AddSettings adds a flag to cmd for each named setting, or for every setting if names is empty.
func AddSettings(cmd *cobra.Command, names ...string) *Settings {
	s := addFlags(cmd, names)
	s.flags.StringVar(&s.config, "config", "", "YAML configuration `file` whose keys are flag names; env WEIR_CONFIG")
	markShared(s.flags.Lookup("config"))
	return s
}

// AddClientSettings adds the flags of settings.Connection to a command that defines --brokers itself.
func AddClientSettings(cmd *cobra.Command) *Settings { return addFlags(cmd, connectionSettings()[1:]) }

func addFlags(cmd *cobra.Command, names []string) *Settings {
	s := &Settings{flags: cmd.Flags()}
	for _, setting := range settings.All {
		if len(names) == 0 && !isDeployment(setting.Name) || slices.Contains(names, setting.Name) {
			markShared(s.addFlag(setting))
		}
	}
	return s
}

// AddOwn adds flags for settings.Deployment. The commands do not share them, and others have flags of their own with these names.
func (s *Settings) AddOwn(names ...string) {
	for _, name := range names {
		setting, _ := settings.Find(name)
		s.addFlag(setting)
	}
	s.own = names
}

func isDeployment(name string) bool {
	return slices.ContainsFunc(settings.Deployment, func(s settings.Setting) bool { return s.Name == name })
}

func (s *Settings) addFlag(setting settings.Setting) *pflag.Flag {
	help := setting.Help + "; env " + setting.Env()
	if setting.Default != "" {
		help += " (default " + setting.Default + ")"
	}
	switch {
	case setting.Kind == settings.Switch:
		s.flags.Var(new(switchFlag), setting.Name, help)
		s.flags.Lookup(setting.Name).NoOptDefVal = "true"
	case setting.Name == "replay-into": // a refusal prints it once for each name
		s.flags.Var(new(repeatedFlag), setting.Name, help)
	default:
		s.flags.String(setting.Name, "", help)
	}
	return s.flags.Lookup(setting.Name)
}

// SettingsOf returns the Settings of a command whose flags were added by AddSettings.
func SettingsOf(cmd *cobra.Command) *Settings {
	s := &Settings{flags: cmd.Flags()}
	if f := cmd.Flag("config"); f != nil {
		s.config = f.Value.String()
	}
	return s
}

// A switchFlag is a boolean flag that keeps its raw text, so that package settings can validate it.
type switchFlag string

func (s *switchFlag) String() string { return string(*s) }
func (s *switchFlag) Type() string   { return "bool" }
func (s *switchFlag) Set(text string) error {
	*s = switchFlag(text)
	return nil
}

// A repeatedFlag is a comma-separated list to which each use of the flag adds.
type repeatedFlag []string

func (r *repeatedFlag) String() string { return strings.Join(*r, ",") }
func (r *repeatedFlag) Type() string   { return "string" }
func (r *repeatedFlag) Set(text string) error {
	*r = append(*r, text)
	return nil
}

// Values reads the settings. Flags take precedence over the environment, which takes precedence over the configuration
// file. own holds the job-specific flags set in the file.
func (s *Settings) Values() (v, own settings.Values, err error) {
	v = settings.Values{}
	var errs []error
	s.flags.Visit(func(f *pflag.Flag) {
		if _, ok := settings.Find(f.Name); ok && (!isDeployment(f.Name) || slices.Contains(s.own, f.Name)) {
			errs = append(errs, v.Set(f.Name, f.Value.String(), "flag --"+f.Name))
		}
	})
	errs = append(errs, v.Env(os.LookupEnv))
	if s.config == "" {
		s.config = os.Getenv("WEIR_CONFIG")
	}
	if s.config != "" {
		own, err = v.File(s.config)
		errs = append(errs, err)
	}
	return v, own, errors.Join(errs...)
}

var errNoBrokers = errors.New("no brokers configured: set --brokers (for example, localhost:9092) or WEIR_BROKERS")

// Brokers is like Values, but returns an error if no brokers are configured.
func (s *Settings) Brokers() (v, own settings.Values, err error) {
	v, own, err = s.Values()
	if err == nil && len(v.List("brokers")) == 0 {
		err = errNoBrokers
	}
	return v, own, err
}
