package cli

import (
	"errors"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/job/settings"
)

// connection are the settings that it takes to talk to brokers.
var connection = []string{"brokers", "tls", "tls-ca", "tls-cert", "tls-key", "sasl", "sasl-user", "sasl-password"}

// Settings are the flags of a command that are settings, and its file of them.
type Settings struct {
	flags  *pflag.FlagSet
	config string
	names  []string
}

// AddSettings adds flags for the settings of those names; for all without any.
func AddSettings(cmd *cobra.Command, names ...string) *Settings {
	s := &Settings{flags: cmd.Flags(), names: names}
	for _, setting := range settings.All {
		if len(names) > 0 && !slices.Contains(names, setting.Name) {
			continue
		}
		help := setting.Help + "; or " + setting.Env()
		if setting.Default != "" {
			help += " (default " + setting.Default + ")"
		}
		if setting.Kind == settings.Switch {
			s.flags.Var(new(switchFlag), setting.Name, help)
			s.flags.Lookup(setting.Name).NoOptDefVal = "true"
			continue
		}
		s.flags.String(setting.Name, "", help)
	}
	s.flags.StringVar(&s.config, "config", "", "YAML `file` with settings, named like flags; or WEIR_CONFIG")
	return s
}

// SettingsOf are the settings of a command that AddSettings gave flags.
func SettingsOf(cmd *cobra.Command) *Settings {
	s := &Settings{flags: cmd.Flags()}
	if f := cmd.Flag("config"); f != nil {
		s.config = f.Value.String()
	}
	return s
}

// A switchFlag is true if it is given without a value. What its text must be is
// for settings to say.
type switchFlag string

func (s *switchFlag) String() string { return string(*s) }
func (s *switchFlag) Type() string   { return "bool" }
func (s *switchFlag) Set(text string) error {
	*s = switchFlag(text)
	return nil
}

// Values reads the settings: flags go before the environment, and that before
// the file. own are the job's own flags that the file sets.
func (s *Settings) Values() (v, own settings.Values, err error) {
	v = settings.Values{}
	var errs []error
	s.flags.Visit(func(f *pflag.Flag) {
		if _, ok := settings.Find(f.Name); ok {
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

var errNoBrokers = errors.New("no brokers: give --brokers, as in --brokers localhost:9092, or set WEIR_BROKERS")

// Brokers is Values for commands that need brokers.
func (s *Settings) Brokers() (v, own settings.Values, err error) {
	v, own, err = s.Values()
	if err == nil && len(v.List("brokers")) == 0 {
		err = errNoBrokers
	}
	return v, own, err
}
