// Package settings is what a job can be told from outside: by flags, by the
// environment and by a file. All settings are listed in this file; what reads
// them says of a mistake where it was made.
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Kind is what a setting's text must be.
type Kind string

// The kinds.
const (
	Text     Kind = "text"
	List     Kind = "list"     // separated by commas; in a file, a list
	Duration Kind = "duration" // as 100ms or 1m30s
	Bytes    Kind = "bytes"    // a number, or one with KiB, MiB or GiB
	Number   Kind = "number"   // whole, not negative
	Switch   Kind = "switch"   // true or false
	Choice   Kind = "choice"   // one of Choices
)

// A Setting is one thing that a job can be told. Its name is that of the flag
// and in files.
type Setting struct {
	Name    string   `json:"name"`
	Kind    Kind     `json:"kind"`
	Choices []string `json:"choices,omitempty"`
	Default string   `json:"default,omitempty"`
	Help    string   `json:"help"` // with the name of the value in back quotes
	Secret  bool     `json:"secret,omitempty"`
}

// All are the settings of every job.
var All = []Setting{
	{Name: "brokers", Kind: List, Help: "Kafka's `host:port,...`"},
	{Name: "id", Kind: Text, Help: "an `id` instead of the topology's name, where two run on one cluster"},
	{Name: "instance", Kind: Text, Help: "a stable and unique `id` of this instance; made up and kept in the state directory unless set"},
	{Name: "state-dir", Kind: Text, Help: "this instance's own `directory` for state"},
	{Name: "guarantee", Kind: Choice, Choices: []string{"exactly_once", "at_least_once"}, Default: "exactly_once",
		Help: "the `guarantee` of results: exactly_once or at_least_once"},
	{Name: "commit-interval", Kind: Duration, Default: "100ms", Help: "commit after this `duration`"},
	{Name: "workers", Kind: Number, Help: "`number` of goroutines that share the instance's tasks (default: as many as processors)"},
	{Name: "memory-limit", Kind: Bytes, Default: "512MiB",
		Help: "most memory of caches, stores and fetch buffers, in `bytes` or as 512MiB; a container's limit goes before the default"},
	{Name: "replication", Kind: Number, Help: "`number` of replicas of internal topics (default: the brokers')"},
	{Name: "session-timeout", Kind: Duration, Default: "10s", Help: "`duration` after which a silent instance loses its tasks"},
	{Name: "leave", Kind: Switch, Help: "give the tasks to others at once when stopped, as before scaling down"},
	{Name: "transaction-timeout", Kind: Duration, Default: "30s",
		Help: "`duration` after which brokers end a silent instance's transaction"},
	{Name: "checkpoint-age", Kind: Duration, Default: "10s",
		Help: "largest age, a `duration`, of a committed change that a crash makes replay"},
	{Name: "state-retention", Kind: Duration, Default: "1h", Help: "`duration` for which the state of a task that moved away is kept"},
	{Name: "standbys", Kind: Number, Help: "`number` of other instances that keep a copy of each task's state"},
	{Name: "zone", Kind: Text, Help: "`zone` of this instance: copies of state are kept in others where there are some"},
	{Name: "standby-rate", Kind: Bytes, Help: "most `bytes` per second that copies of state are read with, as 20MiB (default: no limit)"},
	{Name: "http", Kind: Text, Help: "serve /healthz, /readyz and /metrics on `host:port`"},
	{Name: "queries", Kind: Text, Help: "answer questions about state on `host:port`; without a host, on this machine only"},
	{Name: "queries-address", Kind: Text,
		Help: "`host` or host:port at which other instances reach that, as a pod's IP (default: the same)"},
	{Name: "log-level", Kind: Choice, Choices: []string{"debug", "info", "warn", "error"}, Default: "info",
		Help: "least `level` of what is logged: debug, info, warn or error"},
	{Name: "tls", Kind: Switch, Help: "encrypt connections to the brokers"},
	{Name: "tls-ca", Kind: Text, Help: "`file` with the certificates to trust (default: the system's); read again for each connection"},
	{Name: "tls-cert", Kind: Text, Help: "`file` with this client's certificate; read again for each connection"},
	{Name: "tls-key", Kind: Text, Help: "`file` with the certificate's key"},
	{Name: "sasl", Kind: Choice, Choices: []string{"plain", "scram-sha-256", "scram-sha-512", "oauthbearer"},
		Help: "`mechanism` to log in with: plain, scram-sha-256, scram-sha-512 or oauthbearer"},
	{Name: "sasl-user", Kind: Text, Help: "`name` to log in with; for oauthbearer the client's id"},
	{Name: "sasl-password", Kind: Text, Secret: true,
		Help: "`password` to log in with, for oauthbearer the client's secret; better in the environment than in a flag"},
	{Name: "sasl-token-url", Kind: Text, Help: "`URL` of the server that gives oauthbearer its tokens"},
	{Name: "sasl-scope", Kind: Text, Help: "`scopes` to ask that server for, separated by spaces"},
}

// Find returns the setting of that name.
func Find(name string) (Setting, bool) {
	i := slices.IndexFunc(All, func(s Setting) bool { return s.Name == name })
	if i < 0 {
		return Setting{}, false
	}
	return All[i], true
}

// Env is the environment variable of the setting.
func (s Setting) Env() string { return "WEIR_" + strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_")) }

// Check says why text cannot be the setting's value, or returns nil.
func (s Setting) Check(text string) error {
	var err error
	switch s.Kind {
	case Duration:
		var d time.Duration
		if d, err = time.ParseDuration(text); err == nil && d <= 0 {
			err = errors.New("it must be positive")
		} else if err != nil {
			err = errors.New("it must be a duration, such as 100ms or 1m30s")
		}
	case Bytes:
		_, err = ParseBytes(text)
	case Number:
		if n, nerr := strconv.Atoi(text); nerr != nil || n < 0 {
			err = errors.New("it must be a whole number, 0 or more")
		}
	case Switch:
		if _, berr := strconv.ParseBool(text); berr != nil {
			err = errors.New("it must be true or false")
		}
	case Choice:
		if !slices.Contains(s.Choices, text) {
			err = fmt.Errorf("it must be %s", or(s.Choices))
		}
	}
	return err
}

func or(list []string) string {
	last := len(list) - 1
	return strings.Join(list[:last], ", ") + " or " + list[last]
}

// ParseBytes reads a number of bytes: 1048576, 1024KiB or 1MiB.
func ParseBytes(text string) (int64, error) {
	unit := int64(1)
	number := text
	for i, suffix := range []string{"KiB", "MiB", "GiB"} {
		if cut, ok := strings.CutSuffix(text, suffix); ok {
			number, unit = strings.TrimSpace(cut), 1<<(10*(i+1))
		}
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n < 0 || n > (1<<62)/unit {
		return 0, errors.New("it must be a number of bytes, such as 536870912 or 512MiB")
	}
	return n * unit, nil
}

// Similar returns the setting whose name is closest to a mistyped one, empty if
// none is close.
func Similar(name string) string {
	best, least := "", 3
	for _, s := range All {
		if d := distance(name, s.Name); d < least {
			best, least = s.Name, d
		}
	}
	return best
}

// distance is the number of letters to insert, delete or replace (Levenshtein).
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before := row[0]
		row[0]++
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			before, row[j+1] = row[j+1], min(row[j+1]+1, row[j]+1, before+cost)
		}
	}
	return row[len(b)]
}

// A Value is what a setting was set to, and where.
type Value struct {
	Text   string
	Origin string // as "job.yaml:3", "WEIR_BROKERS" or "-brokers"
}

// Values are settings by name. What is not in it has its default.
type Values map[string]Value

// Set sets a setting if the text is valid, and says where the mistake is if it
// is not.
func (v Values) Set(name, text, origin string) error {
	s, ok := Find(name)
	if !ok {
		if near := Similar(name); near != "" {
			return fmt.Errorf("%s: there is no setting %q: did you mean %s?", origin, name, near)
		}
		return fmt.Errorf("%s: there is no setting %q", origin, name)
	}
	if err := s.Check(text); err != nil {
		shown := strconv.Quote(text)
		if s.Secret {
			shown = "its value"
		}
		return fmt.Errorf("%s: %s is %s: %w", origin, name, shown, err)
	}
	v[name] = Value{text, origin}
	return nil
}

// Text is the setting's text, or its default.
func (v Values) Text(name string) string {
	s, _ := Find(name)
	return cmp.Or(v[name].Text, s.Default)
}

// List is a list; nil if the setting was not set.
func (v Values) List(name string) (list []string) {
	for item := range strings.SplitSeq(v.Text(name), ",") {
		if item = strings.TrimSpace(item); item != "" {
			list = append(list, item)
		}
	}
	return list
}

// Duration is a duration that Set has checked; 0 if the setting was not set and
// has no default.
func (v Values) Duration(name string) time.Duration {
	d, _ := time.ParseDuration(v.Text(name))
	return d
}

// Bytes is like Duration, for a number of bytes.
func (v Values) Bytes(name string) int64 {
	n, _ := ParseBytes(v.Text(name))
	return n
}

// Number is like Duration, for a number.
func (v Values) Number(name string) int {
	n, _ := strconv.Atoi(v.Text(name))
	return n
}

// On is whether a switch is on.
func (v Values) On(name string) bool {
	on, _ := strconv.ParseBool(v.Text(name))
	return on
}

// Environ returns the values as environment variables, name=value.
func (v Values) Environ() (list []string) {
	for _, s := range All {
		if value, ok := v[s.Name]; ok {
			list = append(list, s.Env()+"="+value.Text)
		}
	}
	return list
}

// Env adds what the environment sets and v does not yet.
func (v Values) Env(lookup func(string) (string, bool)) error {
	var errs []error
	for _, s := range All {
		if text, ok := lookup(s.Env()); ok && text != "" && v[s.Name].Origin == "" {
			errs = append(errs, v.Set(s.Name, text, "environment variable "+s.Env()))
		}
	}
	return errors.Join(errs...)
}
